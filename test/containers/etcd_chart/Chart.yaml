apiVersion: v2
name: etcd
description: Plain etcd with the names, labels, paths and variables of Bitnami's chart 12, for the takeover test
version: 12.0.0
