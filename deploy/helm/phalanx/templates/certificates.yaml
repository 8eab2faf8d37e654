{{- if (.Values.certManager).enabled }}
{{- $name := include "phalanx.fullname" . }}
{{- $issuers := dict }}
{{- $certificates := dict }}
{{- $issuer := .Values.certManager.issuerRef }}

{{- if not $issuer }}
{{- $ca := printf "%s-ca" $name }}
{{- $root := printf "%s-self-signed" $name }}
{{- $issuer = dict "name" $ca }}
{{- $issuers = dict $root (dict "selfSigned" dict) $ca (dict "ca" (dict "secretName" $ca)) }}
{{- /* A renewed CA keeps its key, so the certificates that it has signed stay valid. */}}
{{- $_ := set $certificates $ca (dict "isCA" true "commonName" $ca "duration" "87600h0m0s"
      "issuerRef" (dict "name" $root) "privateKey" (dict "rotationPolicy" "Never")) }}
{{- end }}

{{- $headless := include "phalanx.headlessHost" . }}
{{- $hosts := concat (list $headless (printf "*.%s" $headless) $name "localhost")
      (include "phalanx.serviceHosts" . | fromJsonArray) (.Values.certManager.dnsNames | default list) }}
{{- /* Another issuer may allow only the names that it has signed so far, and would stop renewing. */}}
{{- if not .Values.certManager.issuerRef }}
{{- $short := printf "%s-headless" $name }}
{{- range list $short (printf "%s.%s" $short .Release.Namespace) (printf "%s.%s.svc" $short .Release.Namespace) }}
{{- $hosts = concat $hosts (list . (printf "*.%s" .)) }}
{{- end }}
{{- /* OpenSSL does not match a wildcard that only one label follows. */}}
{{- range until (int .Values.replicas | default 3) }}
{{- $hosts = concat $hosts (list (printf "%s-%d" $name .) (printf "%s-%d.%s" $name . $short)) }}
{{- end }}
{{- $hosts = uniq $hosts }}
{{- end }}
{{- /* The CLI in the pods uses this certificate too, as the user root. */}}
{{- $_ := set $certificates (printf "%s-members" $name) (dict "commonName" "root" "dnsNames" $hosts
      "usages" (list "digital signature" "server auth" "client auth") "issuerRef" $issuer) }}

{{- range .Values.certManager.clients }}
{{- $_ := set $certificates (printf "%s-client-%s" $name .) (dict "commonName" .
      "usages" (list "digital signature" "client auth") "issuerRef" $issuer) }}
{{- end }}

{{- range $secret, $spec := $certificates }}
{{- $_ := merge $spec (dict "secretName" $secret "privateKey" (dict "algorithm" "ECDSA" "rotationPolicy" "Always")) }}
{{- end }}

{{- range $kind, $objects := dict "Issuer" $issuers "Certificate" $certificates }}
{{- range $object, $spec := $objects }}
---
apiVersion: cert-manager.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $object }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "phalanx.labels" $ | nindent 4 }}
spec: {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
