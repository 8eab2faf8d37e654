phalanx_program(phalanx cli ROOMS rpc etcd_data store kv raft ground)
