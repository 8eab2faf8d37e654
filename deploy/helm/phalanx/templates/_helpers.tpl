{{/*
The name of the StatefulSet and of the client Service. A StatefulSet's name has at most 52
characters, and a Service's starts with a letter and has no dots. The hash keeps releases apart whose
names have to be changed for that.
*/}}
{{- define "phalanx.fullname" -}}
{{- $name := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" $name) -}}
{{- $stem := regexReplaceAll "^([0-9])" ($name | lower | replace "." "-") "p${1}" | trunc 43 | trimSuffix "-" -}}
{{- $name = printf "%s-%s" $stem (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- .Values.takeover.statefulSet | default .Values.fullnameOverride | default $name -}}
{{- end }}

{{- define "phalanx.serviceHost" -}}
{{ include "phalanx.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "phalanx.headlessHost" -}}
{{ include "phalanx.fullname" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "phalanx.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The StatefulSet as it runs now, in JSON. Empty before the installation and in `helm template`. */}}
{{- define "phalanx.live" -}}
{{ lookup "apps/v1" "StatefulSet" .Release.Namespace (include "phalanx.fullname" .) | toJson }}
{{- end }}

{{/* A selector cannot change, and that of Bitnami's chart depends on its version and its values. */}}
{{- define "phalanx.selector" -}}
{{- $labels := dict "app.kubernetes.io/instance" .Release.Name -}}
{{- $_ := set $labels "app.kubernetes.io/name" .Chart.Name -}}
{{- $_ = set $labels "app.kubernetes.io/component" "member" -}}
{{- if .Values.takeover.statefulSet -}}
{{- $_ = set $labels "app.kubernetes.io/name" "etcd" -}}
{{- $_ = set $labels "app.kubernetes.io/component" "etcd" -}}
{{- $labels = include "phalanx.live" . | fromJson | dig "spec" "selector" "matchLabels" $labels -}}
{{- end -}}
{{ toYaml $labels }}
{{- end }}

{{/* Takes the context and names. Not empty if extraEnv sets one of those variables. */}}
{{- define "phalanx.setsAny" -}}
{{- range (first .).Values.extraEnv }}{{ if has .name (rest $) }}true{{ end }}{{ end -}}
{{- end }}

{{/* The Secret with the cluster key. Empty with plaintext, and with the user's own certificates. */}}
{{- define "phalanx.keySecret" -}}
{{- if not (or .Values.plaintext (include "phalanx.setsAny" (list . "ETCD_CERT_FILE"))) -}}
{{ .Values.clusterKey.existingSecret | default (printf "%s-cluster-key" (include "phalanx.fullname" .)) }}
{{- end -}}
{{- end }}

{{- define "phalanx.clientScheme" -}}
{{ .Values.plaintext | ternary "http" "https" }}
{{- end }}

{{- define "phalanx.peerScheme" -}}
{{- $hasCertificate := include "phalanx.setsAny" (list . "ETCD_PEER_CERT_FILE" "ETCD_PEER_AUTO_TLS") -}}
{{ if or (include "phalanx.keySecret" .) $hasCertificate }}https{{ else }}http{{ end }}
{{- end }}

{{- define "phalanx.backupUrl" -}}
{{ if ne .Values.backup.url "none" }}{{ .Values.backup.url }}{{ end }}
{{- end }}
