phalanx_room(snapshots ROOMS peers runtime rpc gossip replica store etcd_data kv raft ground)
