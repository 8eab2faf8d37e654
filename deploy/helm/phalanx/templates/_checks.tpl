{{/*
Refuses values that would abandon the data, split the cluster or drop a protection. Most checks
compare with what runs now, so `helm template` skips them.
*/}}
{{- define "phalanx.check" -}}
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
{{- fail "clusterKey.existingSecret has no effect with plaintext=true, or with ETCD_CERT_FILE in extraEnv. Remove one of them." -}}
{{- end -}}
{{- if include "phalanx.setsAny" (list . "ETCD_DATA_DIR" "DATA_DIR") -}}
{{- fail "Remove ETCD_DATA_DIR and DATA_DIR from extraEnv: the members would start without their data." -}}
{{- end -}}
{{- include "phalanx.checkName" . -}}
{{- if and (eq (include "phalanx.peerScheme" .) "http") (not .Values.plaintext) (not .Values.takeover.statefulSet) -}}
{{- fail "ETCD_CERT_FILE replaces the cluster key, so the members would connect in plaintext. Add ETCD_PEER_CERT_FILE, ETCD_PEER_KEY_FILE and ETCD_PEER_TRUSTED_CA_FILE to extraEnv." -}}
{{- end -}}
{{- $live := include "phalanx.live" . | fromJson -}}
{{- if $live -}}
{{- $env := dict -}}
{{- range (first $live.spec.template.spec.containers).env }}{{ $_ := set $env .name (.value | default "") }}{{ end -}}
{{- $state := dict "root" . "live" $live "env" $env -}}
{{- if and .Values.takeover.statefulSet (not (hasKey $env "PHALANX_ADDR")) -}}
{{- include "phalanx.checkEtcd" $state -}}
{{- end -}}
{{- include "phalanx.checkKeys" $state -}}
{{- range $name, $value := $env -}}
{{- if and $value (regexMatch "^ETCD_.*(CERT|TLS|_CA_|_CRL_|CIPHER)" $name) (not (include "phalanx.setsAny" (list $ $name))) -}}
{{- fail (printf "These values would drop %s, because Helm replaces extraEnv as a whole. Add it again; to turn it off, give it an empty value." $name) -}}
{{- end -}}
{{- end -}}
{{- if and $env.BACKUP_URL (not .Values.backup.url) (not (include "phalanx.setsAny" (list . "BACKUP_URL"))) -}}
{{- fail "These values would turn the backup off. Pass --reuse-values, or set backup.url=none." -}}
{{- end -}}
{{- if and $env.BACKUP_URL (first $live.spec.template.spec.containers).envFrom (include "phalanx.backupUrl" .) (not .Values.backup.existingSecret) -}}
{{- fail "These values omit backup.existingSecret, which may hold the backup's encryption key. Pass --reuse-values, or name another Secret, which may be empty." -}}
{{- end -}}
{{- else if .Values.takeover.statefulSet -}}
{{- $claim := printf "data-%s-0" .Values.takeover.statefulSet -}}
{{- $isOnline := lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" -}}
{{- if and $isOnline (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim)) (not .Values.backup.autoRestore) -}}
{{- fail (printf "There is nothing to take over: the namespace %s has no volume claim %s. Check takeover.statefulSet." .Release.Namespace $claim) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Under another name, Helm would replace the cluster with an empty one. */}}
{{- define "phalanx.checkName" -}}
{{- $name := include "phalanx.fullname" . -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $chart := dig "labels" "app.kubernetes.io/name" "" .metadata -}}
{{- $isOurs := eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name -}}
{{- $isStore := or (eq $chart $.Chart.Name) (and (eq $chart "etcd") $.Chart.IsRoot) -}}
{{- if and $.Release.IsUpgrade $isOurs $isStore (ne .metadata.name $name) -}}
{{- fail (printf "These values would replace the StatefulSet %s with an empty one, %s. Pass --reuse-values, or set takeover.statefulSet or fullnameOverride to %s." .metadata.name $name .metadata.name) -}}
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
{{- end -}}
{{- end -}}
{{- $new := .root.Values.plaintext | ternary "none" "certificates" -}}
{{- with include "phalanx.keySecret" .root }}{{ $new = include "phalanx.keysIn" (list $.root .) }}{{ end -}}
{{- $hasCommonKey := and $new (not $old) -}}
{{- range compact (splitList " " $new) }}{{ $hasCommonKey = or $hasCommonKey (has . (splitList " " $old)) }}{{ end -}}
{{- if not (or $old $new) -}}
{{- fail (printf "The cluster uses %s, which is missing. Create it again; a running pod has the key in /etc/phalanx/CLUSTER_KEY." $was) -}}
{{- else if not $hasCommonKey -}}
{{- fail (printf "The cluster uses %s, and these values do not. Pass --reuse-values or the earlier setting. To change the key, see docs/helm.md." $was) -}}
{{- end -}}
{{- end }}

{{/* Before the takeover of a running etcd. */}}
{{- define "phalanx.checkEtcd" -}}
{{- $root := .root -}}
{{- $spec := .live.spec -}}
{{- $container := first $spec.template.spec.containers -}}
{{- $problems := list -}}
{{- if ne (int $spec.replicas) (int $root.Values.replicas) -}}
{{- $problems = append $problems (printf "Set replicas=%d, as etcd has, and scale afterward." (int $spec.replicas)) -}}
{{- end -}}
{{- if and $root.Values.upgrade.requireSpareMember (lt (int .live.status.readyReplicas) (int $spec.replicas)) -}}
{{- $problems = append $problems "Not all members of etcd are ready. Repair them first." -}}
{{- end -}}
{{- if or (not $spec.volumeClaimTemplates) (ne (.env.ETCD_DATA_DIR | default "") "/bitnami/etcd/data") -}}
{{- $problems = append $problems "Its data is not in /bitnami/etcd/data on a persistent volume. Use `phalanx import` instead." -}}
{{- end -}}
{{- if dig "lifecycle" "preStop" "" $container -}}
{{- $problems = append $problems "Its preStop hook would remove each member from etcd. First upgrade Bitnami's chart with removeMemberOnContainerTermination=false." -}}
{{- end -}}
{{- if and (eq (.env.ETCD_DISASTER_RECOVERY | default "") "yes") (not $root.Values.backup.url) -}}
{{- $problems = append $problems "Its periodic snapshots would stop. Set backup.url, or backup.url=none." -}}
{{- end -}}
{{- $hasFile := false -}}
{{- range $spec.template.spec.volumes }}{{ $hasFile = or $hasFile (has .name (list "configuration" "etcd-config")) }}{{ end -}}
{{- if or $hasFile $container.envFrom $container.args -}}
{{- $problems = append $problems "It has settings in a file, envFrom or args. Copy them to extraEnv, and stop etcd before the takeover." -}}
{{- end -}}
{{- /* Those that the chart sets or replaces, and those that only Bitnami's scripts read. */ -}}
{{- $known := "^ETCD_(NAME|DATA_DIR|LOG_LEVEL|LISTEN_.*|ADVERTISE_.*|INITIAL_.*|INIT_SNAPSHOT.*|ON_K8S|START_FROM_SNAPSHOT|DISASTER_RECOVERY|CLUSTER_DOMAIN|ROOT_PASSWORD.*|DISABLE_.*)$" -}}
{{- range $name, $value := .env -}}
{{- $isDefaultToken := and (eq $name "ETCD_AUTH_TOKEN") (regexMatch "^simple|priv-key=/opt/bitnami/" $value) -}}
{{- if and (hasPrefix "ETCD_" $name) (not (or (regexMatch $known $name) $isDefaultToken (include "phalanx.setsAny" (list $root $name)))) -}}
{{- $problems = append $problems (printf "Add %s=%s to extraEnv." $name $value) -}}
{{- end -}}
{{- end -}}
{{- $namespace := $root.Release.Namespace -}}
{{- $name := .live.metadata.name -}}
{{- $type := lookup "v1" "Service" $namespace $name | dig "spec" "type" $root.Values.service.type -}}
{{- if ne $type $root.Values.service.type -}}
{{- $problems = append $problems (printf "Set service.type=%s, and copy the Service's annotations to service.annotations." $type) -}}
{{- end -}}
{{- range list (lookup "v1" "Secret" $namespace $name) (lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace $name) (lookup "v1" "PersistentVolumeClaim" $namespace (printf "%s-snapshotter" $name)) -}}
{{- if and . (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) (ne (dig "metadata" "annotations" "helm.sh/resource-policy" "" .) "keep") -}}
{{- $problems = append $problems (printf "Helm would delete its %s. Run: kubectl -n %s annotate %s %s helm.sh/resource-policy=keep" .kind $namespace (lower .kind) .metadata.name) -}}
{{- end -}}
{{- end -}}
{{- if $problems -}}
{{- fail (printf "Cannot take over %s yet; nothing was changed.\n- %s" $name (join "\n- " $problems)) -}}
{{- end -}}
{{- end }}
