apiVersion: v1
kind: Pod
metadata:
  name: {{ include "phalanx.fullname" . }}-test
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (include "phalanx.hookLabels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec: {{- include "phalanx.hookPod" (list . "test") | nindent 2 }}
