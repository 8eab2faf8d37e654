{{- $name := include "phalanx.fullname" . -}}
{{- $events := dict "upgrade" "pre-upgrade" "shrink" "pre-rollback" -}}
{{- if not .Values.upgrade.requireSpareMember }}{{ $events = dict "shrink" "pre-upgrade,pre-rollback" }}{{ end -}}
{{- /* The volumes of an earlier installation may belong to more members than this one has. */ -}}
{{- $surplus := printf "data-%s-%d" $name (int .Values.replicas) -}}
{{- if and .Release.IsInstall (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $surplus) -}}
{{- $_ := set $events "reinstall" "post-install" -}}
{{- end -}}
{{- range $task, $event := $events }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $task }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "phalanx.hookLabels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $event }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # A hook that could not start must not change the membership after Helm has given up.
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- merge (include "phalanx.hookLabels" $ | fromYaml) ($.Values.podLabels | default dict) | toYaml | nindent 8 }}
    spec: {{- include "phalanx.hookPod" (list $ $task) | nindent 6 }}
{{- end }}
