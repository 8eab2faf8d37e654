{{- if include "phalanx.hasRole" . }}
{{- $name := include "phalanx.fullname" . }}
# A stopping pod reads these to tell a restart from a scale-down or the deletion of its namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-member
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "phalanx.labels" . | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ quote $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [namespaces], resourceNames: [{{ quote .Release.Namespace }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-member
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "phalanx.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-member}
subjects:
  - kind: ServiceAccount
    name: {{ .Values.serviceAccountName | default "default" | quote }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}
