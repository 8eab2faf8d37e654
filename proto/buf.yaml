# For whoever has buf at hand: `buf lint` and `buf breaking` in this folder.
version: v2
lint:
  use: [STANDARD]
  ignore: [etcd, etcd_storage] # they follow etcd
breaking:
  use: [FILE]
