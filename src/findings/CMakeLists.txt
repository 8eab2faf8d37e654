phalanx_room(findings ROOMS health ground)
