phalanx_room(recovery ROOMS backup etcd_data store kv raft ground)
