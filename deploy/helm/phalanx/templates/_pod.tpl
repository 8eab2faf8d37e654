{{/*
OpenShift assigns the user and the groups, and rejects others, so the default 1001 is left out there.
It stays if the pods already run with it.
*/}}
{{- define "phalanx.podSecurityContext" -}}
{{- $context := deepCopy (.Values.podSecurityContext | default dict) -}}
{{- if and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (ne (toString .Values.adaptToOpenShift) "false") -}}
{{- $live := include "phalanx.live" . | fromJson -}}
{{- if not (and (dig "status" "replicas" 0 $live) (dig "spec" "template" "spec" "securityContext" "fsGroup" 0 $live)) -}}
{{- range list "runAsUser" "runAsGroup" "fsGroup" -}}
{{- if eq (int (get $context .)) 1001 }}{{ $context = omit $context . }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{ toYaml $context }}
{{- end }}

{{/* What the pods of the members and of the test have in common. */}}
{{- define "phalanx.pod" -}}
# If this were omitted, an update would keep the earlier account, which Helm may have deleted.
serviceAccountName: {{ .Values.serviceAccountName | default "default" | quote }}
automountServiceAccountToken: false
enableServiceLinks: false
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
securityContext: {{- include "phalanx.podSecurityContext" . | nindent 2 }}
volumes:
  - {name: temporary, emptyDir: {}}
  {{- with include "phalanx.keySecret" . }}
  - name: cluster-key
    secret:
      secretName: {{ . | quote }}
      defaultMode: 288  # 0440
      items: [{key: CLUSTER_KEY, path: CLUSTER_KEY}]
  {{- end }}
  {{- if (.Values.certManager).enabled }}
  - name: member-certificate
    secret: {secretName: {{ include "phalanx.fullname" . }}-members, defaultMode: 288}
  {{- end }}
  - name: kubernetes-api
    projected:
      sources:
        # The token of a stopping pod is not renewed, and must outlast the grace period.
        - serviceAccountToken: {path: token, expirationSeconds: 86400}
        - configMap: {name: kube-root-ca.crt, optional: true}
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
  {{- if (.Values.certManager).enabled }}
  - {name: member-certificate, mountPath: /etc/phalanx, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* Takes the context and names of scripts. They are inline, so a pod keeps those of its revision. */}}
{{- define "phalanx.script" -}}
{{- $files := (first .).Files -}}
{{- $text := "" -}}
{{- range prepend (rest .) "common" }}{{ $text = print $text ($files.Get (printf "scripts/%s.sh" .)) }}{{ end -}}
{{ regexReplaceAll "(?m)^ *(#.*)?\n" (replace "\r" "" $text) "" | toYaml }}
{{- end }}

{{/* Takes the context and a dict of variables. Adds those of the scripts, and extraEnv. */}}
{{- define "phalanx.env" -}}
{{- $variables := last . -}}
{{- with first . -}}
{{- $_ := set $variables "SERVICE" (include "phalanx.serviceHost" .) -}}
{{- $_ = set $variables "STATEFUL_SET" (include "phalanx.fullname" .) -}}
{{- $_ = set $variables "POD_NAMESPACE" .Release.Namespace -}}
{{- $_ = set $variables "HEADLESS" (include "phalanx.headlessHost" .) -}}
{{- if include "phalanx.keySecret" . -}}
{{- $_ = set $variables "PHALANX_CLUSTER_KEY_FILE" "/etc/phalanx/CLUSTER_KEY" -}}
{{- else if (.Values.certManager).enabled -}}
{{- range $name, $value := include "phalanx.certificateSettings" . | fromYaml -}}
{{- $_ = set $variables (print "PHALANX_" $name) $value -}}
{{- end -}}
{{- else if .Values.rootPassword.existingSecret -}}
{{- $_ = set $variables "PHALANX_USER" "root:$(ROOT_PASSWORD)" -}}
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

{{/* Only the members' certificate has the name of the headless Service, so no client can act as a member. */}}
{{- define "phalanx.certificateSettings" -}}
TLS_CERT: /etc/phalanx/tls.crt
TLS_KEY: /etc/phalanx/tls.key
TLS_CA: /etc/phalanx/ca.crt
TLS_NAME: {{ include "phalanx.headlessHost" . }}
{{- end }}

{{/* The server's settings. */}}
{{- define "phalanx.settings" -}}
{{- $name := include "phalanx.fullname" . -}}
{{- $headless := include "phalanx.headlessHost" . -}}
{{- $client := include "phalanx.clientScheme" . -}}
{{- $peer := include "phalanx.peerScheme" . -}}
{{- $members := list -}}
{{- /* After replicas=0, `kubectl scale` must not start pods that each create a cluster. */ -}}
{{- range until (int .Values.replicas | default 3) -}}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name . $peer $name . $headless) -}}
{{- end -}}
{{- $hosts := list (printf "$(POD_NAME).%s" $headless) (include "phalanx.serviceHost" .) -}}
{{- if include "phalanx.keySecret" . -}}
{{- /* The certificate names the advertised hosts. TLS_NAME is their shortest form. */ -}}
{{- $hosts = concat $hosts (include "phalanx.serviceHosts" . | fromJsonArray) | uniq -}}
CLUSTER_KEY_FILE: /etc/phalanx/CLUSTER_KEY
TLS_NAME: {{ quote $name }}
{{- else if (.Values.certManager).enabled -}}
{{ include "phalanx.certificateSettings" . }}
{{- end }}
{{- if .Values.rootPassword.existingSecret }}
INITIAL_ROOT_PASSWORD: $(ROOT_PASSWORD)
{{- end }}
{{- with (.Values.monitorUrl).ignore }}
MONITOR_IGNORE: {{ join "," . | quote }}
{{- end }}
{{- if include "phalanx.acceptsPasswordAlone" . }}
TLS_CLIENT_AUTH: "off"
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
{{- if $.Values.backup.autoRestore }}
BACKUP_RESTORE: auto
{{- end }}
{{- end }}
{{- end }}
