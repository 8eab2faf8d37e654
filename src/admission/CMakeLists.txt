phalanx_room(admission ROOMS ground)
