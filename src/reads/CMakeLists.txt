phalanx_room(reads ROOMS runtime rpc replica store kv raft admission ground)
