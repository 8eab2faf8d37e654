{{- include "phalanx.check" . -}}
{{- $name := include "phalanx.fullname" . -}}
{{- $selector := include "phalanx.selector" . | fromYaml -}}
{{- /* Kubernetes cannot change some fields, so a takeover keeps those of etcd's StatefulSet. */ -}}
{{- $kept := dict -}}
{{- if .Values.takeover.statefulSet }}{{ $kept = include "phalanx.live" . | fromJson | dig "spec" dict }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "phalanx.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ .Values.replicas }}
  # One pod alone never becomes ready, so they must start together. An update then waits only for
  # pods with higher numbers, so the preStop hook has to protect the quorum.
  podManagementPolicy: {{ $kept.podManagementPolicy | default "Parallel" }}
  # Without the partition, a deleted pod returns with the old settings until the update has reached it.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- merge dict $selector (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "phalanx.pod" . | nindent 6 }}
      # The longest that the preStop hook holds a pod.
      terminationGracePeriodSeconds: 3600
      {{- if .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
      {{- else if ne .Values.spread.zones "none" }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- toYaml $selector | nindent 14 }}
      {{- end }}
      {{- $isSpread := and (ne .Values.spread.nodes "none") (not (.Values.affinity).podAntiAffinity) }}
      {{- if or $isSpread .Values.affinity }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- end }}
      {{- if $isSpread }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
        podAntiAffinity:
          {{- if eq .Values.spread.nodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
      {{- end }}
      {{- with .Values.initContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: phalanx
          {{- include "phalanx.container" . | nindent 10 }}
            - {name: data, mountPath: /data}
            {{- if include "phalanx.hasRole" . }}
            - {name: kubernetes-api, mountPath: /var/run/phalanx/kubernetes, readOnly: true}
            {{- end }}
          command:
            - tini
            - -g
            - --
            - bash
            - -c
            {{- if .Values.maintenance }}
            - 'echo "chart: the server does not run, because maintenance=true"; sleep infinity'
            {{- else }}
            - {{ include "phalanx.script" (list . "scaling" "member") | indent 14 | trim }}
            {{- end }}
          env: {{- include "phalanx.env" (list . (include "phalanx.settings" . | fromYaml)) | nindent 12 }}
            {{- with (.Values.monitorUrl).existingSecret }}
            {{- range $.Values.extraEnv }}
            {{- if hasPrefix "MONITOR_URL" .name }}
            {{- fail (printf "set either monitorUrl.existingSecret or %s in extraEnv" .name) }}
            {{- end }}
            {{- end }}
            - name: MONITOR_URL
              valueFrom:
                secretKeyRef: {name: {{ quote . }}, key: MONITOR_URL}
            {{- end }}
          {{- if and (include "phalanx.backupUrl" .) .Values.backup.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote .Values.backup.existingSecret }}}
          {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
            - {name: debug, containerPort: 8080}
          {{- if not .Values.maintenance }}
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - {{ include "phalanx.script" (list . "scaling" "pre-stop") | indent 20 | trim }}
          # An hour, for the conversion of a large etcd.
          startupProbe:
            httpGet: {path: /health, port: debug}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 1800
            terminationGracePeriodSeconds: 35
          livenessProbe:
            httpGet: {path: /health, port: debug}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 35
          {{- end }}
          # Unlike /ready, /readyz fails on a learner, which refuses most of etcd's API.
          readinessProbe:
            {{- if .Values.takeover.statefulSet }}
            exec:
              command:
                - bash
                - -c
                - {{ include "phalanx.script" (list . "takeover-ready") | indent 18 | trim }}
                - takeover-ready
                - {{ $kept.podManagementPolicy | default "Parallel" }}
                - {{ quote .Values.replicas }}
            {{- else }}
            httpGet: {path: /readyz, port: metrics}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
  volumeClaimTemplates:
    {{- range $kept.volumeClaimTemplates }}
    - {{ omit . "status" | toJson }}
    {{- else }}
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
    {{- end }}
