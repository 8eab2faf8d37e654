phalanx_room(incidents ROOMS ground)
