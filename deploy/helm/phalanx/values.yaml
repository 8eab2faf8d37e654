# docs/helm.md explains these values.

# The number of voters. Change it with `helm upgrade`, which also changes the membership.
replicas: 3

image:
  repository: phalanx
  tag: ""  # by default the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# true: no TLS and no cluster key, for clients that cannot use TLS. Whoever reaches the pods then
# has full access, until you enable authentication.
plaintext: false

clusterKey:
  # A Secret with the entry CLUSTER_KEY, instead of a generated one. Required for Argo CD and
  # `helm template`, and to rotate the key.
  existingSecret: ""

# The password of the user root. With authentication and without a cluster key, the chart needs it
# to change the membership. After a takeover, the default is the Secret of Bitnami's chart.
rootPassword:
  existingSecret: ""
  key: etcd-root-password

takeover:
  # The name of a StatefulSet of Bitnami's etcd chart, whose volumes and Services to take over.
  # Keep this value in later upgrades.
  statefulSet: ""

# Kubernetes cannot change these for an existing StatefulSet.
storage:
  size: 8Gi
  className: ""  # by default the cluster's default class

# The server derives its memory budget from the limit.
resources:
  requests: {cpu: 250m, memory: 512Mi}
  limits: {memory: 512Mi}

# Whether members run in different zones and on different nodes: preferred, required or none.
spread:
  zones: preferred
  nodes: preferred

backup:
  url: ""  # s3://BUCKET/PREFIX, or file:///PATH on an extra volume; none turns a backup off
  existingSecret: ""  # its entries become variables: BACKUP_KEY, AWS_ACCESS_KEY_ID and so on
  retention: 7d
  autoRestore: false  # true: members that have all lost their volumes restore the backup

# These need the Prometheus Operator.
monitoring:
  podMonitor: false
  rules: false
  interval: 30s
  labels: {}  # those by which your Prometheus selects monitors and rules

upgrade:
  # false: upgrade although the cluster cannot spare a member, for example to repair it.
  requireSpareMember: true

service:
  type: ClusterIP
  annotations: {}

# Settings of Phalanx or ETCD_* variables, as in a container's `env`. They replace the chart's own.
# These and the extra volumes also apply to the hooks.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# For example to restore a backup. The volume is `data`, and the data directory is data/ on it.
initContainers: []

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1001
  runAsGroup: 1001
  fsGroup: 1001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""  # an existing one, for example with access to the backup's bucket

fullnameOverride: ""
clusterDomain: cluster.local
