apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "phalanx.fullname" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "phalanx.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "phalanx.selector" . | nindent 6 }}
