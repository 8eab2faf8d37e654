phalanx_room(store FOLDERS lmdb log restore snapshot state ROOMS kv raft ground PRIVATE lmdb)
