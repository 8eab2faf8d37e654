{{/* What the pods of members and of hooks have in common. */}}
{{- define "phalanx.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
volumes:
  - {name: temporary, emptyDir: {}}
  {{- with include "phalanx.keySecret" . }}
  - name: cluster-key
    secret:
      secretName: {{ . | quote }}
      defaultMode: 288  # 0440
      items: [{key: CLUSTER_KEY, path: CLUSTER_KEY}]
  {{- end }}
  {{- with .Values.extraVolumes }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* The same for their containers. It ends in the list of mounts, which the caller may continue. */}}
{{- define "phalanx.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: temporary, mountPath: /tmp}
  - {name: temporary, mountPath: /var/tmp}
  {{- if include "phalanx.keySecret" . }}
  - {name: cluster-key, mountPath: /etc/phalanx, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* Takes the context and a script's name. Scripts are inline, so a pod keeps those of its revision. */}}
{{- define "phalanx.script" -}}
{{- $files := (first .).Files -}}
{{- $text := print ($files.Get "scripts/common.sh") ($files.Get (printf "scripts/%s.sh" (last .))) -}}
{{ regexReplaceAll "(?m)^ *(#.*)?\n" (replace "\r" "" $text) "" | toYaml }}
{{- end }}

{{/* Takes the context and a dict of variables. Adds those of the scripts, and extraEnv. */}}
{{- define "phalanx.env" -}}
{{- $variables := last . -}}
{{- with first . -}}
{{- $_ := set $variables "SERVICE" (include "phalanx.serviceHost" .) -}}
{{- $_ = set $variables "HEADLESS" (include "phalanx.headlessHost" .) -}}
{{- if include "phalanx.keySecret" . -}}
{{- $_ = set $variables "PHALANX_CLUSTER_KEY_FILE" "/etc/phalanx/CLUSTER_KEY" -}}
{{- end -}}
{{- range .Values.extraEnv }}{{ $_ = unset $variables .name }}{{ end -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- $password := .Values.rootPassword }}
{{- with $password.existingSecret | default .Values.takeover.statefulSet }}
- name: ROOT_PASSWORD
  valueFrom:
    secretKeyRef: {name: {{ quote . }}, key: {{ quote $password.key }}, optional: {{ not $password.existingSecret }}}
{{- end }}
{{- range $name, $value := $variables }}
- {name: {{ $name }}, value: {{ quote $value }}}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The server's settings. */}}
{{- define "phalanx.settings" -}}
{{- $name := include "phalanx.fullname" . -}}
{{- $headless := include "phalanx.headlessHost" . -}}
{{- $client := include "phalanx.clientScheme" . -}}
{{- $peer := include "phalanx.peerScheme" . -}}
{{- $members := list -}}
{{- range until (int .Values.replicas) -}}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name . $peer $name . $headless) -}}
{{- end -}}
{{- $hosts := list (printf "$(POD_NAME).%s" $headless) (include "phalanx.serviceHost" .) -}}
{{- if include "phalanx.keySecret" . -}}
{{- /* The certificate names the advertised hosts and TLS_NAME, and so each form of the Service's name. */ -}}
{{- $hosts = concat $hosts (list (printf "%s.%s.svc" $name .Release.Namespace) (printf "%s.%s" $name .Release.Namespace)) -}}
CLUSTER_KEY_FILE: /etc/phalanx/CLUSTER_KEY
TLS_NAME: {{ quote $name }}
{{- end }}
ETCD_NAME: $(POD_NAME)
ETCD_DATA_DIR: /data/data
ETCD_LISTEN_CLIENT_URLS: {{ $client }}://[::]:2379
ETCD_LISTEN_PEER_URLS: {{ $peer }}://[::]:2380
ETCD_LISTEN_METRICS_URLS: http://[::]:2381
ETCD_ADVERTISE_CLIENT_URLS: {{ $client }}://{{ join (printf ":2379,%s://" $client) $hosts }}:2379
ETCD_INITIAL_ADVERTISE_PEER_URLS: {{ $peer }}://$(POD_NAME).{{ $headless }}:2380
ETCD_INITIAL_CLUSTER: {{ join "," $members }}
ETCD_INITIAL_CLUSTER_TOKEN: {{ $name }}.{{ .Release.Namespace }}
{{- if and .Values.takeover.statefulSet (not .Values.backup.autoRestore) }}
{{- /* Empty volumes are a mistake here, and must not become an empty cluster. */}}
ETCD_INITIAL_CLUSTER_STATE: existing
{{- end }}
DEBUG_ADDR: "[::]:8080"
DEBUG_PAGES: "off"
PHALANX_ADDR: 127.0.0.1:2379
{{- with include "phalanx.backupUrl" . }}
BACKUP_URL: {{ quote . }}
BACKUP_RETENTION: {{ quote $.Values.backup.retention }}
BACKUP_RESTORE: {{ $.Values.backup.autoRestore | ternary "auto" "off" | quote }}
{{- end }}
{{- end }}

{{/* Takes the context and a task of hook.sh. */}}
{{- define "phalanx.hookPod" -}}
{{- $task := last . -}}
{{- with first . -}}
restartPolicy: Never
{{ include "phalanx.pod" . }}
containers:
  - name: {{ $task }}
    {{- include "phalanx.container" . | nindent 4 }}
    command:
      - bash
      - -c
      - {{ include "phalanx.script" (list . "hook") | indent 8 | trim }}
      - hook
      - {{ $task }}
    {{- $variables := dict "STATEFUL_SET" (include "phalanx.fullname" .) "REPLICAS" (int .Values.replicas) }}
    env: {{- include "phalanx.env" (list . $variables) | nindent 6 }}
    resources:
      requests: {cpu: 10m, memory: 32Mi}
      limits: {memory: 128Mi}
{{- end }}
{{- end }}

{{/* The last label is the one by which the NetworkPolicy of Bitnami's chart admits clients. */}}
{{- define "phalanx.hookLabels" -}}
{{ include "phalanx.labels" . }}
app.kubernetes.io/component: hook
{{ include "phalanx.fullname" . }}-client: "true"
{{- end }}
