apiVersion: v1
kind: Service
metadata:
  name: {{ include "phalanx.fullname" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "phalanx.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{- include "phalanx.serviceSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "phalanx.fullname" . }}-headless
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "phalanx.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # No pod is ready before the cluster exists, and it forms through these addresses.
  publishNotReadyAddresses: true
  selector: {{- include "phalanx.serviceSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
