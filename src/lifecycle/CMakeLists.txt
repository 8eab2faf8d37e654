phalanx_room(lifecycle ROOMS bootstrap raft ground)
