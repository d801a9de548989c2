{{- /* The pods that save and restore the group's state. */}}

{{/* Prints "true" if a CronJob makes backups. By default it does where the chart generates the operator's token, which the job needs. */}}
{{- define "concordat.backsUp" -}}
{{- $backup := .Values.backup | default dict -}}
{{- if ternary $backup.enabled (and $backup.schedule (include "concordat.generates" .)) (kindIs "bool" $backup.enabled) }}{{ include "concordat.hasGroup" . }}{{ end -}}
{{- end -}}

{{/* Prints the nodes' storage class, if the backups' claim takes it because no value has asked for that claim. A claim's class cannot change,
so an annotation remembers the choice. */}}
{{- define "concordat.inheritedClass" -}}
{{- with lookup "v1" "PersistentVolumeClaim" .Release.Namespace (include "concordat.backupClaim" .) -}}
{{- dig "metadata" "annotations" "concordat/inherited-class" "" . -}}
{{- else -}}
{{- if not (or .Values.backup.enabled .Values.backup.storageClassName) }}{{ (include "concordat.claim" . | fromYaml).spec.storageClassName | default "" }}{{ end -}}
{{- end -}}
{{- end -}}

{{- define "concordat.backupClaim" -}}
{{- (.Values.backup).existingClaim | default (printf "%s-backups" (include "concordat.name" .)) -}}
{{- end -}}

{{/* Annotations of an object that must outlive the release and the value that made it. */}}
{{- define "concordat.kept" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false,Delete=false
argocd.argoproj.io/compare-options: IgnoreExtraneous
{{- end -}}

{{/* The values of `jobs`, with the backups at /backups. */}}
{{- define "concordat.backupValues" -}}
{{- $pod := deepCopy (.Values.jobs | default dict) -}}
{{- $volume := dict "name" "backups" "persistentVolumeClaim" (dict "claimName" (include "concordat.backupClaim" .)) -}}
{{- $_ := set $pod "extraVolumes" (append ($pod.extraVolumes | default list) $volume) -}}
{{- $_ = set $pod "extraVolumeMounts" (append ($pod.extraVolumeMounts | default list) (dict "name" "backups" "mountPath" "/backups")) -}}
{{- toYaml $pod -}}
{{- end -}}

{{/* A pod that binds and checks the volume of the backups. The image of Concordat has no shell. */}}
{{- define "concordat.volumePod" -}}
{{- $script := "ls -l /backups; test -w /backups || { echo 'The backups are not writable: give the volume to the group of fsGroup.'; exit 1; }" -}}
{{- $pod := omit (include "concordat.backupValues" . | fromYaml) "extraContainers" -}}
{{- $spec := include "concordat.commandPod" (dict "root" . "name" "volume" "pod" $pod "command" (list "sh" "-c" $script)) | fromYaml -}}
{{- $_ := set (first $spec.containers) "image" .Values.backup.image -}}
{{- toYaml $spec -}}
{{- end -}}

{{/* If other containers follow, an init container saves the state, so that they find the new file. */}}
{{- define "concordat.backupPod" -}}
{{- $memory := dict "resources" (dict "limits" (dict "memory" .Values.backup.memoryLimit)) -}}
{{- $pod := mergeOverwrite (include "concordat.backupValues" . | fromYaml) $memory -}}
{{- $spec := include "concordat.askingPod" (dict "root" . "name" "save" "pod" $pod "arguments" (list "--timeout" "300")) | fromYaml -}}
{{- $save := first $spec.containers -}}
{{- $others := rest $spec.containers -}}
{{- range .Values.backup.extraContainers -}}
{{- /* Another image gets the backups, but not the operator's token. */ -}}
{{- $usual := deepCopy $save -}}
{{- if .image -}}
{{- $usual = set (pick $usual "securityContext" "resources") "volumeMounts" $pod.extraVolumeMounts -}}
{{- end -}}
{{- $own := mergeOverwrite (deepCopy $usual) (deepCopy .) -}}
{{- range $list := list "env" "envFrom" "volumeMounts" -}}
{{- if and (get $usual $list) (ne (toJson (get $usual $list)) (toJson (get $own $list))) }}{{ $_ := set $own $list (concat (get $usual $list) (get $own $list)) }}{{ end -}}
{{- end -}}
{{- $others = append $others $own -}}
{{- end -}}
{{- $arguments := list "cluster" "save" (printf "/backups/%s-latest.state" (include "concordat.name" .)) "--keep" (toString (int .Values.backup.keep)) -}}
{{- $_ := set $save "args" $arguments -}}
{{- if $others -}}
{{- $_ = set $spec "initContainers" (append ($spec.initContainers | default list) $save) -}}
{{- $_ = set $spec "containers" $others -}}
{{- end -}}
{{- toYaml $spec -}}
{{- end -}}

{{/* The template of a pod that runs concordatd on the volume of node 1: root, arguments, and `backups` to mount them. It has a node's
settings and placement, because a new volume is made where its first pod runs. It has none of the node's keys. */}}
{{- define "concordat.restorePod" -}}
{{- $root := .root -}}
{{- $name := include "concordat.name" $root -}}
{{- $jobs := $root.Values.jobs | default dict -}}
{{- $pod := merge (pick $jobs "podSpec" "priorityClassName" "serviceAccountName") (pick $root.Values "resources" "affinity" "extraEnv" "extraEnvFrom") -}}
{{- $volumes := list
  (dict "name" "data" "persistentVolumeClaim" (dict "claimName" (printf "data-%s-1" $name)))
  (dict "name" "config" "configMap" (dict "name" $name)) -}}
{{- $mounts := list
  (dict "name" "data" "mountPath" "/var/lib/concordat")
  (dict "name" "config" "mountPath" "/etc/concordat/concordatd.yaml" "subPath" "concordatd.yaml" "readOnly" true) -}}
{{- if .backups -}}
{{- $volumes = append $volumes (dict "name" "backups" "persistentVolumeClaim" (dict "claimName" (include "concordat.backupClaim" $root))) -}}
{{- $mounts = append $mounts (dict "name" "backups" "mountPath" "/backups" "readOnly" true) -}}
{{- end -}}
{{- $_ := set $pod "extraVolumes" (concat $volumes ($root.Values.extraVolumes | default list)) -}}
{{- $_ = set $pod "extraVolumeMounts" (concat $mounts ($root.Values.extraVolumeMounts | default list)) -}}
{{- $command := list "/usr/bin/concordatd" "--config" "/etc/concordat/concordatd.yaml" -}}
{{- range list "tls.certificate_file" "tls.key_file" "api.access_file" "participants.secret_file" -}}
{{- $command = concat $command (list "--set" (print . "=")) -}}
{{- end -}}
{{- /* It opens no port. */ -}}
{{- $command = concat $command (list "--insecure") (.arguments | default list) -}}
metadata: {{- include "concordat.podMetadata" (dict "root" $root "pod" $jobs "component" "restore") | nindent 2 }}
spec:
  {{- include "concordat.commandPod" (dict "root" $root "name" "restore" "pod" $pod "command" $command "secrets" (include "concordat.authority" $root | fromYamlArray)) | nindent 2 }}
{{- end -}}

{{/* The pod of restore.file. Without --replace it never touches a log, so neither does a rollback. */}}
{{- define "concordat.restoreFilePod" -}}
{{- $arguments := list "--node-id" "1" "--restore" (printf "/backups/%s" (trimPrefix "/backups/" .Values.restore.file)) -}}
{{- include "concordat.restorePod" (dict "root" . "arguments" $arguments "backups" true) -}}
{{- end -}}

{{/* A job cannot be changed, so another pod gets another name. The same values find the job that has run. */}}
{{- define "concordat.restoreJob" -}}
{{ include "concordat.name" . }}-restore-{{ include "concordat.restoreFilePod" . | sha256sum | trunc 8 }}
{{- end -}}
