# In the shape of etcd's sample file: every key is there, and many are empty or have their default.
name: '$name'
data-dir: $data
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 0
max-snapshots: 5
max-wals: 5
cors:

listen-peer-urls: http://localhost:$peer_port
listen-client-urls: http://localhost:$client_port
listen-metrics-urls: http://$metrics
initial-advertise-peer-urls: http://localhost:$peer_port
advertise-client-urls: http://localhost:$client_port
initial-cluster: $members
initial-cluster-token: 'etcd-cluster'
initial-cluster-state: '$state'
strict-reconfig-check: false
force-new-cluster: false

discovery:
discovery-fallback: 'proxy'
discovery-proxy:
discovery-srv:
proxy: 'off'
proxy-failure-wait: 5000
proxy-read-timeout: 0

client-transport-security:
  # No TLS.
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false

peer-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  trusted-ca-file:
  auto-tls: false
  allowed-cn:
  allowed-hostname:

self-signed-cert-validity: 1
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
tls-max-version: 'TLS1.3'

enable-pprof: true
log-level: debug
logger: zap
log-outputs: [stderr]
auto-compaction-mode: periodic
auto-compaction-retention: "1"
