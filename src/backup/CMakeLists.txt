phalanx_room(backup ROOMS runtime store kv raft pki ground PRIVATE crypto curl expat json-c sodium zstd)
