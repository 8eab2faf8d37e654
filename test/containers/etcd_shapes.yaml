# The ways in which public Compose files and start scripts run etcd. Each entry is a Compose file.
# `image` says whose image it was written for, and `x-password` is the password of root.

flags-with-one-dash-and-a-health-check:
  services:
    kv:
      image: etcd
      command: etcd -data-dir /store -listen-client-urls=http://0.0.0.0:2379 -advertise-client-urls http://kv:2379
      environment: {ETCD_QUOTA_BACKEND_BYTES: "1000000000", ETCD_SNAPSHOT_COUNT: "1000"}
      volumes: [./data:/store]
      healthcheck: {test: [CMD, etcdctl, endpoint, health]}

only-variables-and-wildcard-urls:
  services:
    kv:
      image: etcd
      environment:
        ETCD_NAME: one
        ETCD_DATA_DIR: /store
        ETCD_LISTEN_CLIENT_URLS: &clients http://0.0.0.0:2379
        ETCD_ADVERTISE_CLIENT_URLS: *clients
        ETCD_LISTEN_PEER_URLS: &peers http://0.0.0.0:2380
        ETCD_INITIAL_ADVERTISE_PEER_URLS: *peers
        ETCD_INITIAL_CLUSTER: one=http://0.0.0.0:2380
      volumes: [./data:/store]

the-default-directory-and-a-stray-variable-of-bitnami:
  services:
    kv:
      image: etcd
      entrypoint: [/usr/local/bin/etcd, --enable-v2=true]
      environment:
        ALLOW_NONE_AUTHENTICATION: "yes"
        ETCD_LISTEN_CLIENT_URLS: *clients
        ETCD_ADVERTISE_CLIENT_URLS: *clients
      volumes: [./data:/default.etcd]

bitnami-with-a-named-volume:
  volumes: {data: {}}
  services:
    kv:
      image: bitnami
      environment: {ALLOW_NONE_AUTHENTICATION: "yes"}
      volumes: [data:/bitnami/etcd]
      healthcheck: {test: curl --fail http://127.0.0.1:2379/health}

bitnami-with-the-command-etcd:
  services:
    kv:
      image: bitnami
      command: etcd
      volumes: [./data:/bitnami]

bitnami-started-by-a-shell-as-root:
  services:
    kv:
      image: bitnami
      user: root
      working_dir: /opt/bitnami/scripts/etcd
      command: [sh, -ec, "./setup.sh; chown -R etcd: /bitnami/etcd; exec ./entrypoint.sh ./run.sh"]
      environment: {ALLOW_NONE_AUTHENTICATION: "true"}
      volumes: [./data:/bitnami/etcd]

bitnami-with-a-password-and-mutual-tls:
  x-password: secret
  services:
    kv:
      image: bitnami
      environment:
        ETCD_ROOT_PASSWORD: secret
        ETCD_LISTEN_CLIENT_URLS: https://0.0.0.0:2379
        ETCD_ADVERTISE_CLIENT_URLS: https://localhost:2379
        ETCD_CERT_FILE: /tls/server.pem
        ETCD_KEY_FILE: /tls/server.key
        ETCD_TRUSTED_CA_FILE: /tls/ca.pem
        ETCD_CLIENT_CERT_AUTH: "true"
      volumes: [./data:/bitnami/etcd/data, ../tls:/tls]
      healthcheck: {test: [CMD, /opt/bitnami/scripts/etcd/healthcheck.sh]}

bitnami-cluster-with-a-password:
  x-password: secret
  x-common: &common
    ALLOW_NONE_AUTHENTICATION: "yes"
    ETCD_ROOT_PASSWORD: secret
    ETCD_LISTEN_PEER_URLS: *peers
    ETCD_INITIAL_CLUSTER: a=http://a:2380,b=http://b:2380,c=http://c:2380
  services:
    a:
      image: bitnami
      environment: {<<: *common, ETCD_NAME: a, ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://a:2380"}
      volumes: [./a:/bitnami/etcd]
    b:
      image: bitnami
      environment: {<<: *common, ETCD_NAME: b, ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://b:2380"}
      volumes: [./b:/bitnami/etcd]
    c:
      image: bitnami
      environment: {<<: *common, ETCD_NAME: c, ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://c:2380"}
      volumes: [./c:/bitnami/etcd]
