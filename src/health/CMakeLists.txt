phalanx_room(health ROOMS raft ground)
