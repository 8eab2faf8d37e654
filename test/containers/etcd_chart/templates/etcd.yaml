{{- $name := printf "%s-etcd" .Release.Name }}
{{- $domain := printf "%s-headless.%s.svc.cluster.local" $name .Release.Namespace }}
{{- $replicas := .Values.replicaCount | default 1 | int }}
{{- $isVersion8 := eq (int .Values.version) 8 }}
{{- $labels := dict "app.kubernetes.io/name" "etcd" "app.kubernetes.io/instance" .Release.Name }}
{{- if not $isVersion8 }}{{ $_ := set $labels "app.kubernetes.io/component" "etcd" }}{{ end }}
{{- $labels = toJson $labels }}
{{- $scheme := .Values.tls | default false | ternary "https" "http" }}
{{- range list "" "-headless" }}
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}{{ . }}, labels: {{ $labels }}}
spec:
  {{- if . }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{ $labels }}
  ports: [{name: client, port: 2379, targetPort: client}, {name: peer, port: 2380, targetPort: peer}]
---
{{- end }}
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}, labels: {{ $labels }}}
stringData: {etcd-root-password: correct-horse}
---
{{- if not $isVersion8 }}
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ $name }}, labels: {{ $labels }}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec:
  podSelector: {matchLabels: {{ $labels }}}
  ingress: [{ports: [{port: 2379}, {port: 2380}]}]
---
{{- end }}
{{- if .Values.snapshots }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: {{ $name }}-snapshotter, labels: {{ $labels }}}
spec: {accessModes: [ReadWriteMany], storageClassName: shared, resources: {requests: {storage: 2Gi}}}
---
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec:
  minAvailable: 51%
  selector: {matchLabels: {{ $labels }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec:
  replicas: {{ $replicas }}
  updateStrategy: {type: RollingUpdate}
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {checksum/token-secret: "0"}
    spec:
      securityContext: {fsGroup: 1001}
      serviceAccountName: {{ $isVersion8 | ternary "default" $name }}
      nodeSelector: {{ .Values.nodeSelector | default dict | toJson }}
      tolerations: {{ .Values.tolerations | default list | toJson }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 1, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {{ $labels }}}}}
      containers:
        - name: etcd
          image: {{ .Values.image }}
          securityContext: {runAsUser: 1001}
          env:
            - {name: ETCD_LOG_LEVEL, value: info}
            - {name: MY_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: ETCD_ON_K8S, value: "yes"}
            - {name: ETCD_DISASTER_RECOVERY, value: {{ .Values.snapshots | default false | ternary "yes" "no" | quote }}}
            - {name: ETCD_NAME, value: $(MY_POD_NAME)}
            - {name: ETCD_DATA_DIR, value: /bitnami/etcd/data}
            - {name: ETCD_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: {{ $name }}, key: etcd-root-password}}}
            - {name: ETCD_LISTEN_CLIENT_URLS, value: "{{ $scheme }}://0.0.0.0:2379"}
            - {name: ETCD_LISTEN_METRICS_URLS, value: "http://0.0.0.0:9090"}
            - {name: ETCD_LISTEN_PEER_URLS, value: "http://0.0.0.0:2380"}
            - name: ETCD_ADVERTISE_CLIENT_URLS
              value: {{ $scheme }}://$(MY_POD_NAME).{{ $domain }}:2379,{{ $scheme }}://{{ $name }}.{{ .Release.Namespace }}.svc.cluster.local:2379
            - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "http://$(MY_POD_NAME).{{ $domain }}:2380"}
            {{- if gt $replicas 1 }}
            - {name: ETCD_INITIAL_CLUSTER_TOKEN, value: etcd-cluster-k8s}
            - name: ETCD_INITIAL_CLUSTER
              value: {{ range until $replicas }}{{ if . }},{{ end }}{{ $name }}-{{ . }}=http://{{ $name }}-{{ . }}.{{ $domain }}:2380{{ end }}
            {{- end }}
            - {name: ETCD_CLUSTER_DOMAIN, value: {{ $domain }}}
            {{- with .Values.quota }}
            - {name: ETCD_QUOTA_BACKEND_BYTES, value: {{ quote . }}}
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          {{- if and $isVersion8 (gt $replicas 1) (ne (toString .Values.removeMemberOnContainerTermination) "false") }}
          lifecycle: {preStop: {exec: {command: [/opt/bitnami/scripts/etcd/prestop.sh]}}}
          {{- end }}
          ports: [{name: client, containerPort: 2379}, {name: peer, containerPort: 2380}]
          readinessProbe: {httpGet: {path: /readyz, port: 9090}, periodSeconds: 2, timeoutSeconds: 5}
          resources: {{ .Values.resources | default (dict "requests" (dict "cpu" "50m")) | toJson }}
          volumeMounts:
            - {name: data, mountPath: /bitnami/etcd}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes: {{ .Values.extraVolumes | default list | toJson }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 4Gi}}
