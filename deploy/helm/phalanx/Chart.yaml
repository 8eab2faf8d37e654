apiVersion: v2
name: phalanx
description: A replicated key-value store that serves etcd's API
type: application
version: 3.3.0
appVersion: 3.3.0
kubeVersion: ">=1.27.0-0"
keywords: [etcd, raft, key-value]
