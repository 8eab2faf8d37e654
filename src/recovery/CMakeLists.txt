phalanx_room(recovery ROOMS etcd_data store kv raft ground)
