# In the shape of the file that RKE2 generates: sorted keys, block lists, a CA for each side.
advertise-client-urls: https://$client
cipher-suites:
- TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
- TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305
- TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
- TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256
client-transport-security:
  cert-file: $cert
  client-cert-auth: true
  key-file: $key
  trusted-ca-file: $ca
data-dir: $data
election-timeout: 5000
experimental-initial-corrupt-check: true
experimental-watch-progress-notify-interval: 5000000000
heartbeat-interval: 500
initial-advertise-peer-urls: https://$peer
initial-cluster: $members
initial-cluster-state: $state
listen-client-http-urls: https://$http
listen-client-urls: https://$local,https://$client
listen-metrics-urls: http://$metrics
listen-peer-urls: https://$peer
log-outputs:
- stderr
logger: zap
name: $name
peer-transport-security:
  cert-file: $peer_cert
  client-cert-auth: true
  key-file: $peer_key
  trusted-ca-file: $peer_ca
snapshot-count: 10000
socket-options:
  reuse-address: true
  reuse-port: true
