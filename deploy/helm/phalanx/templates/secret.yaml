{{- $name := include "phalanx.keySecret" . -}}
{{- if and $name (not .Values.clusterKey.existingSecret) -}}
{{- $key := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "CLUSTER_KEY" "" -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "phalanx.labels" . | nindent 4 }}
  annotations:
    # Like the volumes, the key outlasts an uninstall.
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
# `helm template` cannot read the existing key and renders a new one. Kubernetes then refuses the change.
immutable: true
data:
  CLUSTER_KEY: {{ $key | default (randBytes 32 | sha256sum | b64enc) | quote }}
{{- end }}
