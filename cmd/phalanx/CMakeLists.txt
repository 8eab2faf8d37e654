phalanx_program(phalanx cli FOLDERS admin client import keys output PRIVATE json-c
  ROOMS about backup debug rpc pki gossip recovery etcd_data store kv raft ground)
