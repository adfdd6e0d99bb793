{{- /* Refuses values that would break the cluster, as far as the schema can't say that. This template renders no object. */}}

{{- /* The schema admits these names of other charts only for this message. */}}
{{- $instead := dict
  "replicas" "members"
  "replicaCount" "members"
  "nodeSelector" "pod.nodeSelector"
  "affinity" "pod.nodeSelector; the chart spreads the members itself"
  "tolerations" "pod.tolerations"
  "imagePullSecrets" "pod.imagePullSecrets"
  "priorityClassName" "pod.priorityClassName"
  "serviceAccount" "pod.serviceAccountName"
  "securityContext" "podSecurityContext or containerSecurityContext"
  "env" "extraEnv"
  "extraEnvVars" "extraEnv"
  "volumes" "extraVolumes"
  "volumeMounts" "extraVolumeMounts"
  "persistence" "storage"
}}
{{- range $name, $own := $instead }}
{{- if hasKey $.Values $name }}{{ fail (printf "the chart has no value %s: use %s" $name $own) }}{{ end }}
{{- end }}

{{- $fixed := list "name" "cluster" "data-dir" "listen" "peer-listen" "tls-dir" "admin-token-file" }}
{{- range $name, $_ := .Values.options }}
{{- if has $name $fixed }}{{ fail (printf "options.%s: the chart sets this option itself" $name) }}{{ end }}
{{- end }}
{{- range .Values.extraEnv }}
{{- $option := trimPrefix "COORD_" .name | lower | replace "_" "-" }}
{{- if not (hasPrefix "COORD_" .name) }}
{{- else if has $option $fixed }}{{ fail (printf "extraEnv: the chart sets %s itself" .name) }}
{{- else if has $option (list "auto-replace" "backup-dir" "zk-listen" "zk-tls-listen") }}
{{- fail (printf "extraEnv: the chart may set %s itself; use options.%s" .name $option) }}
{{- end }}
{{- end }}
{{- $volumes := list "data" "backups" "admin" "tls" }}
{{- range .Values.extraVolumes }}
{{- if has .name $volumes }}{{ fail (printf "extraVolumes: there is a volume named %s already; choose another name" .name) }}{{ end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range .Values.extraVolumeMounts }}
{{- if not (has .name $volumes) }}{{ fail (printf "extraVolumeMounts: extraVolumes has no volume named %s" .name) }}{{ end }}
{{- if regexMatch "^/(data|backups|admin|tls)(/|$)" (clean .mountPath) }}
{{- fail (printf "extraVolumeMounts: %s is in a volume of the chart; choose another path" .mountPath) }}
{{- end }}
{{- end }}
{{- range $value := list "commonLabels" "podLabels" }}
{{- if hasKey (get $.Values $value | default dict) "app" }}
{{- fail (printf "%s.app: the chart selects its pods by this label; use another one, such as app.kubernetes.io/name" $value) }}
{{- end }}
{{- end }}
{{- if and .Values.restore (not .Values.members) }}{{ fail "set members to the size of the restored cluster" }}{{ end }}
{{- if and .Values.survivor .Values.members }}
{{- fail "survivor needs members=0, because only the directory of a stopped member can be read. If you have its backup, set survivor=" }}
{{- end }}

{{- /*
The chart can't ask the cluster for its members, and a pod that isn't ready may be a member that is down. So a pod counts as a member until
its process exits with 65, as a removed member's does. A pod that was never added, or can't run, needs the annotation. Without a connection
to Kubernetes, lookup finds nothing, and only the hooks of the pods protect the majority.
*/}}
{{- $namespace := .Release.Namespace }}
{{- $members := int .Values.members }}
{{- $running := lookup "apps/v1" "StatefulSet" $namespace "coord" }}
{{- $before := dig "spec" "replicas" 0 $running | int }}
{{- if and .Values.restore $before (dig "status" "readyReplicas" 0 $running) }}
{{- fail "restore=true would stop members that serve. For a restore, set members=0 first; see `coord manual kubernetes restore`" }}
{{- end }}
{{- if and $members (lt $members $before) }}
{{- $steps := "" }}
{{- range $i := untilStep $members $before 1 }}
{{- $name := printf "coord-%d" $i }}
{{- $pod := lookup "v1" "Pod" $namespace $name }}
{{- $left := or (not $pod) (eq (dig "metadata" "annotations" "coord-member" "" $pod) "false") }}
{{- range dig "status" "containerStatuses" list $pod }}
{{- $code := dig "state" "terminated" "exitCode" (dig "lastState" "terminated" "exitCode" 0 .) . | int }}
{{- if and (eq .name "coord") (eq $code 65) }}{{ $left = true }}{{ end }}
{{- end }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $left = false }}{{ end }}
{{- end }}
{{- if not $left }}{{ $steps = printf "\n  kubectl -n %s exec coord-0 -- /coord members rm %s%s" $namespace $name $steps }}{{ end }}
{{- end }}
{{- if $steps }}
{{- fail (printf `members=%d would delete pods whose members haven't been removed. Nothing was changed.
To keep all %d pods, add --reset-then-reuse-values, or set members=%d.
To scale down, remove these members, wait until they have exited, and repeat this command:%s
If "coord members ls" already doesn't list one of them, mark its pod instead:
  kubectl -n %s annotate pod NAME coord-member=false` $members $before $before $steps $namespace) }}
{{- end }}
{{- end }}
