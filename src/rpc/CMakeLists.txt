phalanx_room(rpc FOLDERS client codec etcd native peer server standard transport
  ROOMS health resolver ground admission pki raft kv watch auth etcd_data PRIVATE phalanx_proto upb grpc ssl crypto isal)
