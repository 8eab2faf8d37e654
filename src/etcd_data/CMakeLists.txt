phalanx_room(etcd_data FOLDERS bolt ROOMS kv raft ground PRIVATE phalanx_proto upb crypto sodium)
