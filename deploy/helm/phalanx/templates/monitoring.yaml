{{- $name := include "phalanx.fullname" . -}}
{{- $labels := merge (include "phalanx.labels" . | fromYaml) (.Values.monitoring.labels | default dict) -}}
{{- $job := printf "%s/%s" .Release.Namespace $name -}}
{{- if and .Values.monitoring.rules (not .Values.monitoring.podMonitor) -}}
{{- fail "monitoring.rules needs monitoring.podMonitor=true, whose metrics the rules select." -}}
{{- end -}}
{{- if .Values.monitoring.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "phalanx.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.monitoring.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.rules }}
{{- /* Each release has its own rules, so every selector gets this release's job. */}}
{{- $alerts := .Files.Get "alerts.yaml" | fromYaml }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $expr := replace `{job=~".*phalanx.*"}` "" .expr }}
{{- $scoped := regexReplaceAll "\\b(up|(phalanx|etcd)_[a-z0-9_]+)\\b" $expr (printf "${1}{job=%q}" $job) }}
{{- $_ := set . "expr" (replace "}{" "," $scoped) }}
{{- $_ = set .labels "job" $job }}
{{- $_ = set .labels "namespace" $.Release.Namespace }}
{{- if $.Values.monitoring.runbookUrl }}
{{- $_ = set .annotations "runbook_url" (printf "%s#%s" $.Values.monitoring.runbookUrl (lower .alert)) }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- toYaml $alerts | nindent 2 }}
{{- end }}
