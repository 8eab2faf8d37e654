{{- /* `helm template` omits this pod, because kubectl would run it at once and could not update it. */ -}}
{{- if include "phalanx.isOnline" . }}
{{- $name := include "phalanx.fullname" . }}
{{- /* The NetworkPolicy of Bitnami's chart admits clients by the second label. */}}
{{- $labels := dict "app.kubernetes.io/component" "hook" (printf "%s-client" $name) "true" }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge $labels (include "phalanx.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  {{- include "phalanx.pod" . | nindent 2 }}
  containers:
    - name: test
      {{- include "phalanx.container" . | nindent 6 }}
      command:
        - bash
        - -c
        - {{ include "phalanx.script" (list . "test") | indent 10 | trim }}
        - test
        - {{ quote .Values.replicas }}
      env: {{- include "phalanx.env" (list . dict) | nindent 8 }}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 128Mi}
{{- end }}
