{{/*
Compares a running etcd with the values that are to replace it. Each template here takes the state
of phalanx.check, and prints a line for each problem. A line that starts with [NAME] is about a
difference that takeover.ignore can accept.
*/}}
{{- define "phalanx.checkEtcd" -}}
{{- $problems := list -}}
{{- range $part := list "Cluster" "Settings" "Placement" "Pod" "Service" "Objects" -}}
{{- range include (print "phalanx.etcd" $part) $ | splitList "\n" | compact -}}
{{- if not (has (regexFind "^\\[\\w+" . | trimPrefix "[") ($.root.Values.takeover.ignore | default list)) -}}
{{- $problems = append $problems . -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if $problems -}}
{{- $text := join "\n- " (prepend $problems (printf "Cannot take over %s yet; nothing was changed." .live.metadata.name)) -}}
{{- fail (print $text (contains "\n- [" $text | ternary "\nTo accept a difference, list the name in its brackets in takeover.ignore." "")) -}}
{{- end -}}
{{- end }}

{{- define "phalanx.etcdCluster" -}}
{{- $values := .root.Values }}
{{- $replicas := int .live.spec.replicas }}
{{- if and $replicas (ne $replicas (int $values.replicas)) }}
Set replicas={{ $replicas }}, as etcd has, and scale afterward.
{{- end }}
{{- if lt (int .live.status.readyReplicas) $replicas }}
[unready] Not all members of etcd are ready. Repair them first.
{{- end }}
{{- if or (not .live.spec.volumeClaimTemplates) (ne (.env.ETCD_DATA_DIR | default "") "/bitnami/etcd/data") }}
Its data is not in /bitnami/etcd/data on a persistent volume. Use `phalanx import` instead.
{{- end }}
{{- if dig "lifecycle" "preStop" "" .container }}
Its preStop hook would remove each member from etcd. First upgrade Bitnami's chart with removeMemberOnContainerTermination=false.
{{- else if lt (int .live.status.updatedReplicas) $replicas }}
[rollout] Some of its pods still have earlier settings, which may include a preStop hook. Wait for the rollout.
{{- end }}
{{- if and (eq (.env.ETCD_DISASTER_RECOVERY | default "") "yes") (not $values.backup.url) }}
Its periodic snapshots would stop. Set backup.url, or backup.url=none.
{{- end }}
{{- with .env.ETCD_CLUSTER_DOMAIN }}{{ if ne . (include "phalanx.headlessHost" $.root) }}
Its members are named under {{ . }}, not {{ include "phalanx.headlessHost" $.root }}. Check clusterDomain.
{{- end }}{{ end }}
{{- end }}

{{- define "phalanx.etcdSettings" -}}
{{- $hasFile := false }}
{{- range .pod.volumes }}{{ $hasFile = or $hasFile (has .name (list "configuration" "etcd-config")) }}{{ end }}
{{- if or $hasFile .container.envFrom .container.args }}
[configuration] It has settings in a file, envFrom or args, which the chart cannot compare. Copy them to extraEnv.
{{- end }}
{{- /* Those that the chart sets or replaces, and those that only Bitnami's scripts read. */}}
{{- $known := "^ETCD_(NAME|DATA_DIR|LISTEN_.*|ADVERTISE_.*|INITIAL_.*|INIT_SNAPSHOT.*|ON_K8S|START_FROM_SNAPSHOT|DISASTER_RECOVERY|CLUSTER_DOMAIN|ROOT_PASSWORD.*|DISABLE_.*)$" }}
{{- range $name, $value := .env }}
{{- $isDefault := regexMatch "^ETCD_(LOG_LEVEL=info|AUTH_TOKEN=(simple|.*priv-key=/opt/bitnami/))" (printf "%s=%s" $name $value) }}
{{- if and (hasPrefix "ETCD_" $name) (not (or (regexMatch $known $name) $isDefault (include "phalanx.setsAny" (list $.root $name)))) }}
[{{ $name }}] Add {{ $name }}={{ $value }} to extraEnv.
{{- end }}
{{- end }}
{{- $hasPassword := or (hasKey .env "ETCD_ROOT_PASSWORD") (hasKey .env "ETCD_ROOT_PASSWORD_FILE") }}
{{- $secret := .root.Values.rootPassword.existingSecret | default .live.metadata.name }}
{{- if and $hasPassword (not (lookup "v1" "Secret" .root.Release.Namespace $secret | dig "data" .root.Values.rootPassword.key "")) }}
[rootPassword] Set rootPassword.existingSecret and rootPassword.key to the Secret with root's password. That enables authentication, so accept this difference instead if `etcdctl auth status` prints false.
{{- end }}
{{- end }}

{{- define "phalanx.etcdPlacement" -}}
{{- $values := .root.Values }}
{{- $lacksEntry := dict }}
{{- range $label, $_ := .pod.nodeSelector }}
{{- if not (hasKey ($values.nodeSelector | default dict) $label) }}{{ $_ := set $lacksEntry "nodeSelector" true }}{{ end }}
{{- end }}
{{- $taints := list }}
{{- range $values.tolerations }}{{ $taints = append $taints (.key | default "") }}{{ end }}
{{- range .pod.tolerations }}
{{- if not (or (has .key $taints) (has "" $taints)) }}{{ $_ := set $lacksEntry "tolerations" true }}{{ end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" "topologySpreadConstraints" "imagePullSecrets" }}
{{- if and (get $.pod $field) (or (not (get $values $field)) (get $lacksEntry $field)) }}
[{{ $field }}] Add --set-json '{{ $field }}={{ get $.pod $field | toJson }}'
{{- end }}
{{- end }}
{{- range $kind, $rules := .pod.affinity }}
{{- $isSpread := and (eq $kind "podAntiAffinity") (or (eq $values.spread.nodes "required") (not $rules.requiredDuringSchedulingIgnoredDuringExecution)) }}
{{- if and $rules (not $isSpread) (not (get ($values.affinity | default dict) $kind)) }}
[affinity] Add --set-json 'affinity.{{ $kind }}={{ toJson $rules }}'
{{- end }}
{{- end }}
{{- range $kind := list "requests" "limits" }}
{{- range $resource := list "cpu" "memory" }}
{{- $old := dig "resources" $kind $resource "" $.container }}
{{- $new := dig $kind $resource "" ($values.resources | default dict) }}
{{- if and $old $new (lt (include "phalanx.quantity" $new | float64) (include "phalanx.quantity" $old | float64)) }}
[resources] Set resources.{{ $kind }}.{{ $resource }}={{ $old }}, as etcd has, instead of {{ $new }}.
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "phalanx.etcdPod" -}}
{{- $values := .root.Values }}
{{- $metadata := .live.spec.template.metadata }}
{{- $generated := "^(app\\.kubernetes\\.io/(name|instance|component|version|managed-by)$|(helm\\.sh|checksum|kubectl\\.kubernetes\\.io)/)" }}
{{- range $field, $entries := dict "podLabels" $metadata.labels "podAnnotations" $metadata.annotations }}
{{- range $name, $value := $entries }}
{{- if not (or (regexMatch $generated $name) (hasKey (get $values $field | default dict) $name)) }}
[{{ $field }}] Add {{ $name }}: {{ eq $name "prometheus.io/port" | ternary "2381" $value | quote }} to {{ $field }}.
{{- end }}
{{- end }}
{{- end }}
{{- $user := (.container.securityContext).runAsUser | default (.pod.securityContext).runAsUser }}
{{- if and $user (ne (int $user) (int ($values.podSecurityContext).runAsUser)) }}
[podSecurityContext] Set podSecurityContext.runAsUser={{ int $user }}, the owner of etcd's files.
{{- end }}
{{- if not (or $values.serviceAccountName (has (.pod.serviceAccountName | default "default") (list "default" .live.metadata.name))) }}
[serviceAccountName] Set serviceAccountName={{ .pod.serviceAccountName }}.
{{- end }}
{{- /* fsGroup does the work of Bitnami's own init container. */}}
{{- $kept := list "volume-permissions" }}
{{- range $values.initContainers }}{{ $kept = append $kept .name }}{{ end }}
{{- range .pod.initContainers }}{{ if not (has .name $kept) }}
[initContainers] The init container {{ .name }} would be dropped. To keep it, add it to initContainers.
{{- end }}{{ end }}
{{- range rest .pod.containers }}
[sidecars] The container {{ .name }} would be dropped. To keep it, add it to initContainers with restartPolicy: Always.
{{- end }}
{{- range $field := list "runtimeClassName" "schedulerName" "hostAliases" }}
{{- with get $.pod $field }}{{ if ne (toString .) "default-scheduler" }}
[{{ $field }}] This chart cannot set {{ $field }}, which is {{ toJson . }}.
{{- end }}{{ end }}
{{- end }}
{{- end }}

{{- define "phalanx.etcdService" -}}
{{- $wanted := .root.Values.service }}
{{- with lookup "v1" "Service" .root.Release.Namespace .live.metadata.name }}
{{- if ne .spec.type $wanted.type }}
[service] Set service.type={{ .spec.type }}.
{{- end }}
{{- $annotations := omit (.metadata.annotations | default dict) "meta.helm.sh/release-name" "meta.helm.sh/release-namespace" "helm.sh/resource-policy" }}
{{- if and $annotations (ne .spec.type "ClusterIP") (not $wanted.annotations) }}
[service] Add --set-json 'service.annotations={{ toJson $annotations }}'
{{- end }}
{{- if and .spec.loadBalancerSourceRanges (not $wanted.loadBalancerSourceRanges) }}
[service] Add --set-json 'service.loadBalancerSourceRanges={{ toJson .spec.loadBalancerSourceRanges }}'
{{- end }}
{{- if ne (int (first .spec.ports).port) 2379 }}
[port] Its clients use port {{ (first .spec.ports).port }}, and this chart serves 2379.
{{- end }}
{{- range $field, $value := pick .spec "externalIPs" "loadBalancerIP" "loadBalancerClass" }}
[{{ $field }}] This chart cannot set the Service's {{ $field }}, which is {{ toJson $value }}.
{{- end }}
{{- end }}
{{- end }}

{{/* Objects of etcd's release that are still needed. */}}
{{- define "phalanx.etcdObjects" -}}
{{- $namespace := .root.Release.Namespace }}
{{- $name := .live.metadata.name }}
{{- $release := dig "metadata" "annotations" "meta.helm.sh/release-name" "-" .live }}
{{- $objects := list (lookup "v1" "Secret" $namespace $name) (lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace $name)
      (lookup "v1" "PersistentVolumeClaim" $namespace (printf "%s-snapshotter" $name)) }}
{{- with .root.Values.serviceAccountName }}{{ $objects = append $objects (lookup "v1" "ServiceAccount" $namespace .) }}{{ end }}
{{- range .root.Values.extraVolumes }}
{{- with (.secret).secretName }}{{ $objects = append $objects (lookup "v1" "Secret" $namespace .) }}{{ end }}
{{- with (.configMap).name }}{{ $objects = append $objects (lookup "v1" "ConfigMap" $namespace .) }}{{ end }}
{{- end }}
{{- range $objects }}
{{- $annotations := dig "metadata" "annotations" dict . }}
{{- if and (eq (get $annotations "meta.helm.sh/release-name") $release) (ne (get $annotations "helm.sh/resource-policy") "keep") }}
Helm would delete its {{ .kind }}. Run: kubectl -n {{ $namespace }} annotate {{ lower .kind }} {{ .metadata.name }} helm.sh/resource-policy=keep
{{- end }}
{{- end }}
{{- end }}
