{{/*
Refuses values that would abandon the data, split the cluster or drop a protection. Most checks
compare with what runs now, so `helm template` skips them.
*/}}
{{- define "phalanx.check" -}}
{{- include "phalanx.checkValues" . -}}
{{- include "phalanx.checkCredentials" . -}}
{{- include "phalanx.checkName" . -}}
{{- $live := include "phalanx.live" . | fromJson -}}
{{- if $live -}}
{{- $pod := $live.spec.template.spec -}}
{{- $state := dict "root" . "live" $live "pod" $pod "container" (first $pod.containers) "env" (include "phalanx.envOf" $pod | fromJson) -}}
{{- if hasKey $state.env "PHALANX_ADDR" -}}
{{- include "phalanx.checkSize" $state -}}
{{- include "phalanx.checkMaintenance" $state -}}
{{- else if .Values.takeover.statefulSet -}}
{{- include "phalanx.checkEtcd" $state -}}
{{- end -}}
{{- /* In maintenance no member runs, so all can change to the credentials that the values name. */ -}}
{{- $isStopped := and (not $state.container.lifecycle) (not $live.status.readyReplicas) -}}
{{- if not (and $isStopped (or (.Values.certManager).enabled .Values.clusterKey.existingSecret)) -}}
{{- include "phalanx.checkKeys" $state -}}
{{- include "phalanx.checkDroppedTls" $state -}}
{{- end -}}
{{- include "phalanx.checkDroppedBackup" $state -}}
{{- else if and .Values.takeover.statefulSet (include "phalanx.isOnline" .) (not .Values.backup.autoRestore) -}}
{{- $claim := printf "data-%s-0" .Values.takeover.statefulSet -}}
{{- if not (or .Values.maintenance (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim)) -}}
{{- fail (printf "There is nothing to take over: the namespace %s has no volume claim %s. Check takeover.statefulSet." .Release.Namespace $claim) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Takes a pod's spec. The variables of its first container, in JSON. */}}
{{- define "phalanx.envOf" -}}
{{- $env := dict -}}
{{- range (first .containers).env }}{{ $_ := set $env .name (.value | default "") }}{{ end -}}
{{ toJson $env }}
{{- end }}

{{- define "phalanx.checkValues" -}}
{{- if and .Values.plaintext (include "phalanx.setsAny" (list . "ETCD_CERT_FILE")) -}}
{{- fail "plaintext=true contradicts ETCD_CERT_FILE in extraEnv. Remove one of them." -}}
{{- end -}}
{{- if and (not .Values.backup.url) (or .Values.backup.autoRestore .Values.backup.existingSecret) -}}
{{- fail "backup.autoRestore and backup.existingSecret need backup.url." -}}
{{- end -}}
{{- if and .Values.backup.autoRestore (not (include "phalanx.backupUrl" .)) -}}
{{- fail "backup.url=none contradicts backup.autoRestore=true. Change one of them." -}}
{{- end -}}
{{- if and .Values.clusterKey.existingSecret (not (include "phalanx.keySecret" .)) -}}
{{- fail "clusterKey.existingSecret has no effect with plaintext=true, with certManager, or with ETCD_CERT_FILE in extraEnv. Remove one of them." -}}
{{- end -}}
{{- if include "phalanx.setsAny" (list . "ETCD_DATA_DIR" "DATA_DIR") -}}
{{- fail "Remove ETCD_DATA_DIR and DATA_DIR from extraEnv: the members would start without their data." -}}
{{- end -}}
{{- end }}

{{- define "phalanx.checkCredentials" -}}
{{- if and (eq (include "phalanx.peerScheme" .) "http") (not .Values.plaintext) (not .Values.takeover.statefulSet) -}}
{{- fail "ETCD_CERT_FILE replaces the cluster key, so the members would connect in plaintext. Add ETCD_PEER_CERT_FILE, ETCD_PEER_KEY_FILE and ETCD_PEER_TRUSTED_CA_FILE to extraEnv." -}}
{{- end -}}
{{- $hasOtherTls := or .Values.plaintext (include "phalanx.setsAny" (list . "ETCD_CERT_FILE")) -}}
{{- with .Values.certManager -}}
{{- if and (not .enabled) (or .clients .issuerRef .dnsNames) -}}
{{- fail "The values under certManager need certManager.enabled=true." -}}
{{- else if and .enabled $hasOtherTls -}}
{{- fail "certManager.enabled contradicts plaintext=true, and ETCD_CERT_FILE in extraEnv. Remove one of them." -}}
{{- else if and .enabled (include "phalanx.setsAny" (list $ "TLS_NAME")) -}}
{{- fail "With cert-manager, move TLS_NAME from extraEnv to certManager.dnsNames." -}}
{{- end -}}
{{- end -}}
{{- if include "phalanx.acceptsPasswordAlone" . -}}
{{- if $hasOtherTls -}}
{{- fail "requireClientCertificate=false has no effect with plaintext=true, or with ETCD_CERT_FILE in extraEnv." -}}
{{- else if not .Values.rootPassword.existingSecret -}}
{{- fail "requireClientCertificate=false would leave the store open. It needs rootPassword.existingSecret." -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/*
Under another name, Helm would replace the cluster with an empty one. Under etcd's name but without a
takeover, the Services would lose their pods.
*/}}
{{- define "phalanx.checkName" -}}
{{- $name := include "phalanx.fullname" . -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $isEtcd := eq (first .spec.template.spec.containers).name "etcd" -}}
{{- $isOurs := eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name -}}
{{- $isStore := or (eq (dig "labels" "app.kubernetes.io/name" "" .metadata) $.Chart.Name) (and $isEtcd $.Chart.IsRoot) -}}
{{- $isTakeover := ne (dig "selector" "matchLabels" "app.kubernetes.io/name" "" .spec) $.Chart.Name -}}
{{- $advice := printf "Set %s=%s." ($isTakeover | ternary "takeover.statefulSet" "fullnameOverride") .metadata.name -}}
{{- if and $.Release.IsUpgrade $isOurs $isStore (ne .metadata.name $name) -}}
{{- fail (printf "These values would replace the StatefulSet %s with an empty one, %s. %s" .metadata.name $name $advice) -}}
{{- else if and (eq .metadata.name $name) $isTakeover (not $.Values.takeover.statefulSet) -}}
{{- fail (printf "The StatefulSet %s comes from another chart, and its Services would lose their pods. %s" $name $advice) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "phalanx.checkSize" -}}
{{- $values := .root.Values -}}
{{- $size := (first .live.spec.volumeClaimTemplates).spec.resources.requests.storage -}}
{{- if and (not $values.takeover.statefulSet) (ne (include "phalanx.quantity" $size) (include "phalanx.quantity" $values.storage.size)) -}}
{{- fail (printf "Kubernetes cannot change the volumes of a StatefulSet. Set storage.size=%s, or see 'Enlarge the volumes' in docs/operate.md." $size) -}}
{{- end -}}
{{- end }}

{{/* A takeover keeps etcd's policy, and a pod in maintenance never becomes ready. */}}
{{- define "phalanx.checkMaintenance" -}}
{{- if and .root.Values.maintenance (eq .live.spec.podManagementPolicy "OrderedReady") (gt (int .root.Values.replicas) 1) -}}
{{- fail (printf "With the policy OrderedReady, maintenance would start only one pod. Run 'kubectl -n %s delete statefulset %s --cascade=orphan', which keeps the pods and volumes. Then upgrade again, with the size and class of the volumes in storage." .root.Release.Namespace .live.metadata.name) -}}
{{- end -}}
{{- end }}

{{/*
The variables of the last rollout that finished, in JSON. A setting that is not among them may be why the
current rollout is stuck, and can be reverted.
*/}}
{{- define "phalanx.settledEnv" -}}
{{- $revision := lookup "apps/v1" "ControllerRevision" .root.Release.Namespace (.live.status.currentRevision | default "none") -}}
{{ include "phalanx.envOf" (dig "data" "spec" "template" "spec" .pod $revision) }}
{{- end }}

{{- define "phalanx.checkDroppedTls" -}}
{{- range $name, $value := include "phalanx.settledEnv" . | fromJson -}}
{{- if and $value (get $.env $name) (regexMatch "^ETCD_.*(CERT|TLS|_CA_|_CRL_|CIPHER)" $name) (not (include "phalanx.setsAny" (list $.root $name))) -}}
{{- fail (printf "These values would drop %s, because Helm replaces extraEnv as a whole. Add it again; to turn it off, give it an empty value." $name) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "phalanx.checkDroppedBackup" -}}
{{- $backup := .root.Values.backup -}}
{{- if and .env.BACKUP_URL (include "phalanx.settledEnv" . | fromJson).BACKUP_URL -}}
{{- if not (or $backup.url (include "phalanx.setsAny" (list .root "BACKUP_URL"))) -}}
{{- fail "These values would turn the backup off. Pass --reuse-values, or set backup.url=none." -}}
{{- else if and .container.envFrom (include "phalanx.backupUrl" .root) (not $backup.existingSecret) -}}
{{- fail "These values omit backup.existingSecret, which may hold the backup's encryption key. Pass --reuse-values, or name another Secret, which may be empty." -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Takes the context and a Secret's name. The keys that it lists, separated by spaces. */}}
{{- define "phalanx.keysIn" -}}
{{- $text := lookup "v1" "Secret" (first .).Release.Namespace (last .) | dig "data" "CLUSTER_KEY" "" | b64dec -}}
{{ regexFindAll "[^,\\s]+" $text -1 | join " " }}
{{- end }}

{{/* A restarted member needs a key in common with the others. As in CLUSTER_KEY, none is plaintext. */}}
{{- define "phalanx.checkKeys" -}}
{{- $old := hasPrefix "https" (.env.ETCD_LISTEN_CLIENT_URLS | default "") | ternary "certificates" "none" -}}
{{- $was := eq $old "none" | ternary "plaintext (plaintext=true)" "its own certificates (ETCD_CERT_FILE in extraEnv)" -}}
{{- range .live.spec.template.spec.volumes -}}
{{- if eq .name "cluster-key" -}}
{{- $old = include "phalanx.keysIn" (list $.root .secret.secretName) -}}
{{- $was = printf "the key in the Secret %s" .secret.secretName -}}
{{- else if eq .name "member-certificate" -}}
{{- $old = "cert-manager" -}}
{{- $was = "cert-manager (certManager.enabled=true)" -}}
{{- end -}}
{{- end -}}
{{- $new := .root.Values.plaintext | ternary "none" "certificates" -}}
{{- if (.root.Values.certManager).enabled }}{{ $new = "cert-manager" }}{{ end -}}
{{- with include "phalanx.keySecret" .root }}{{ $new = include "phalanx.keysIn" (list $.root .) }}{{ end -}}
{{- $hasCommonKey := and $new (not $old) -}}
{{- range compact (splitList " " $new) }}{{ $hasCommonKey = or $hasCommonKey (has . (splitList " " $old)) }}{{ end -}}
{{- if not (or $old $new) -}}
{{- fail (printf "The cluster uses %s, which is missing. Create it again; a running pod has the key in /etc/phalanx/CLUSTER_KEY." $was) -}}
{{- else if not $hasCommonKey -}}
{{- fail (printf "The cluster uses %s, and these values do not. Pass --reuse-values or the earlier setting. To change the key, see docs/reference/chart.md." $was) -}}
{{- end -}}
{{- end }}
