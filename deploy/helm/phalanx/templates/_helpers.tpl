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

{{/* The Service's names that resolve in every namespace, in JSON. */}}
{{- define "phalanx.serviceHosts" -}}
{{- $short := printf "%s.%s" (include "phalanx.fullname" .) .Release.Namespace -}}
{{ list (include "phalanx.serviceHost" .) (printf "%s.svc" $short) $short | toJson }}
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

{{/* Empty in `helm template`, and so under Argo CD. */}}
{{- define "phalanx.isOnline" -}}
{{ if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}true{{ end }}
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
{{- /* The Service still has it while the StatefulSet is replaced, as for a larger volume. */ -}}
{{- $labels = lookup "v1" "Service" .Release.Namespace .Values.takeover.statefulSet | dig "spec" "selector" $labels -}}
{{- $labels = .Values.takeover.selector | default $labels -}}
{{- $labels = include "phalanx.live" . | fromJson | dig "spec" "selector" "matchLabels" $labels -}}
{{- end -}}
{{ toYaml $labels }}
{{- end }}

{{/*
Where the selector is only a guess, Kubernetes may refuse the StatefulSet and still accept the Services.
They must keep their endpoints then, also with the pods of Bitnami's chart 8, which have no component.
*/}}
{{- define "phalanx.serviceSelector" -}}
{{- $labels := include "phalanx.selector" . | fromYaml -}}
{{- if and .Values.takeover.statefulSet (not .Values.takeover.selector) (not (include "phalanx.isOnline" .)) -}}
{{- $labels = omit $labels "app.kubernetes.io/component" -}}
{{- end -}}
{{ toYaml $labels }}
{{- end }}

{{/* Takes a quantity such as 250m or 4Gi, and prints it as a number. */}}
{{- define "phalanx.quantity" -}}
{{- $units := dict "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) -}}
{{ mulf (trimSuffix $unit (toString .)) (get $units $unit | default 1) }}
{{- end }}

{{/* --reuse-values omits the defaults of values that are newer than the release, so only false means off. */}}
{{- define "phalanx.hasRole" -}}
{{ if ne (toString (.Values.rbac).create) "false" }}true{{ end }}
{{- end }}

{{- define "phalanx.acceptsPasswordAlone" -}}
{{ if eq (toString .Values.requireClientCertificate) "false" }}true{{ end }}
{{- end }}

{{/* Takes the context and names. Not empty if extraEnv sets one of those variables. */}}
{{- define "phalanx.setsAny" -}}
{{- range (first .).Values.extraEnv }}{{ if has .name (rest $) }}true{{ end }}{{ end -}}
{{- end }}

{{/* The Secret with the cluster key. Empty with plaintext, and with certificates from elsewhere. */}}
{{- define "phalanx.keySecret" -}}
{{- if not (or .Values.plaintext (.Values.certManager).enabled (include "phalanx.setsAny" (list . "ETCD_CERT_FILE"))) -}}
{{ .Values.clusterKey.existingSecret | default (printf "%s-cluster-key" (include "phalanx.fullname" .)) }}
{{- end -}}
{{- end }}

{{- define "phalanx.clientScheme" -}}
{{ .Values.plaintext | ternary "http" "https" }}
{{- end }}

{{- define "phalanx.peerScheme" -}}
{{- $hasCertificate := include "phalanx.setsAny" (list . "ETCD_PEER_CERT_FILE" "ETCD_PEER_AUTO_TLS") -}}
{{ if or (include "phalanx.keySecret" .) (.Values.certManager).enabled $hasCertificate }}https{{ else }}http{{ end }}
{{- end }}

{{- define "phalanx.backupUrl" -}}
{{ if ne .Values.backup.url "none" }}{{ .Values.backup.url }}{{ end }}
{{- end }}
