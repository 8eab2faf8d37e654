phalanx_program(phalanx-server server FOLDERS settings settings/etcd PRIVATE yaml
  ROOMS about backup debug mirrors monitor findings health series gateway members recovery reads snapshots peers runtime rpc auth pki gossip lifecycle bootstrap watch replica store kv raft ground)
