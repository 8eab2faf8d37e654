# scripts/lint.py runs `buf lint` on this folder.
version: v2
lint:
  use: [STANDARD]
  ignore: [etcd, etcd_storage] # they follow etcd
  ignore_only: # InspectRequest is a released name, and two RPCs share it
    RPC_REQUEST_RESPONSE_UNIQUE: [phalanx/v1/inspect.proto]
    RPC_REQUEST_STANDARD_NAME: [phalanx/v1/inspect.proto]
breaking:
  use: [FILE]
