# docs/reference/chart.md explains these values.

# The number of voters. The membership follows it.
replicas: 3

# true: the pods mount their volumes but run no server, so that you can recover or restore the data.
maintenance: false

image:
  repository: phalanx
  tag: ""  # by default the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# true: no TLS and no cluster key, for clients that cannot use TLS. Whoever reaches the pods then
# has full access, unless you set rootPassword.
plaintext: false

clusterKey:
  # A Secret with the entry CLUSTER_KEY, instead of a generated one. Required for Argo CD and
  # `helm template`, and to rotate the key.
  existingSecret: ""

# Certificates from cert-manager, instead of a cluster key.
certManager:
  enabled: false
  clients: []  # names of applications; each gets the Secret FULLNAME-client-NAME
  dnsNames: []  # more names for the members' certificate, such as that of a load balancer
  issuerRef: {}  # an issuer that provides ca.crt; by default the chart creates a CA for this release

# false: clients use TLS without a certificate of their own, and log in. It needs rootPassword.
requireClientCertificate: true

# A Secret with the password of the user root. It enables authentication, and the pods log in with it
# to change the membership. After a takeover, they use the Secret of Bitnami's chart by default.
rootPassword:
  existingSecret: ""
  key: etcd-root-password

takeover:
  # The name of a StatefulSet of Bitnami's etcd chart, whose volumes and Services to take over.
  # Keep this value in later upgrades.
  statefulSet: ""
  ignore: []  # differences from etcd that you accept, by the names that the upgrade prints
  selector: {}  # the StatefulSet's matchLabels, for Argo CD and `helm template`, which cannot read them

# Kubernetes cannot change these for an existing StatefulSet; see "Enlarge the volumes".
storage:
  size: 8Gi  # holds an eighth of its size in live data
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
  autoRestore: false  # true: members that have all lost their volumes restore the backup without asking

monitorUrl:
  # A Secret with the entry MONITOR_URL: the URL of a heartbeat monitor, such as Healthchecks. The
  # monitor alerts you when the cluster's requests stop. This needs no Prometheus.
  existingSecret: ""
  ignore: []  # MONITOR_IGNORE: alerts that do not stop the requests, such as PhalanxSlowDisk

# These need the Prometheus Operator.
monitoring:
  podMonitor: false
  rules: false
  interval: 30s
  labels: {}  # those by which your Prometheus selects monitors and rules
  runbookUrl: ""  # a web address of docs/reference/runbook.md, for the links in alerts

rbac:
  # A Role that lets the pods read their own namespace and number of replicas. Without it, you have to
  # remove members yourself before you scale down.
  create: true

service:
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []

# Settings of Phalanx or ETCD_* variables, as in a container's `env`. They replace the chart's own.
# These and the extra volumes also apply to the pod of `helm test`.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The volume is `data`, and the data directory is data/ on it.
initContainers: []

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1001
  runAsGroup: 1001
  fsGroup: 1001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# On OpenShift, which assigns its own IDs, omit those above that are 1001.
adaptToOpenShift: true

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}  # a podAntiAffinity here replaces spread.nodes
topologySpreadConstraints: []  # these replace spread.zones
priorityClassName: ""
serviceAccountName: ""  # an existing one, for example with access to the backup's bucket

fullnameOverride: ""
clusterDomain: cluster.local
