{{- /* The pods that save and restore the group's state. */}}

{{- define "concordat.backupClaim" -}}
{{- (.Values.backup).existingClaim | default (printf "%s-backups" (include "concordat.name" .)) -}}
{{- end -}}

{{/* Annotations of a claim that must outlive the release and the value that made it. */}}
{{- define "concordat.keptClaim" -}}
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

{{/* A pod that runs a shell with the backups: root, name, arguments. The image of Concordat has none. */}}
{{- define "concordat.shellPod" -}}
{{- $pod := include "concordat.backupValues" .root | fromYaml -}}
{{- $spec := include "concordat.commandPod" (dict "root" .root "name" .name "pod" $pod "command" (concat (list "sh" "-c") .arguments)) | fromYaml -}}
{{- $_ := set (first $spec.containers) "image" .root.Values.backup.image -}}
{{- toYaml $spec -}}
{{- end -}}

{{/* An init container saves the state. So a backup that fails deletes nothing, and `jobs.extraContainers` find the new file. */}}
{{- define "concordat.backupPod" -}}
{{- $prefix := printf "/backups/%s" (include "concordat.name" .) -}}
{{- $memory := dict "resources" (dict "limits" (dict "memory" .Values.backup.memoryLimit)) -}}
{{- $pod := mergeOverwrite (include "concordat.backupValues" . | fromYaml) $memory -}}
{{- $arguments := list "--timeout" "300" "cluster" "save" (printf "%s-latest.state" $prefix) -}}
{{- $spec := include "concordat.askingPod" (dict "root" . "name" "save" "pod" $pod "arguments" $arguments) | fromYaml -}}
{{- $arguments = list (.Files.Get "files/keep-backups.sh" | replace "$" "$$") "keep-backups.sh" $prefix (toString (int .Values.backup.keep)) -}}
{{- $keeps := include "concordat.shellPod" (dict "root" . "name" "keep" "arguments" $arguments) | fromYaml -}}
{{- $_ := set $spec "initContainers" (append ($spec.initContainers | default list) (first $spec.containers)) -}}
{{- toYaml (set $spec "containers" $keeps.containers) -}}
{{- end -}}

{{/* The template of the pod that restores into the volume of node 1. It has a node's settings, files and placement, because a new
volume is made where its first pod runs. */}}
{{- define "concordat.restorePod" -}}
{{- $name := include "concordat.name" . -}}
{{- $jobs := .Values.jobs | default dict -}}
{{- $pod := merge (pick $jobs "podSpec" "priorityClassName" "serviceAccountName") (pick .Values "resources" "affinity" "extraEnv" "extraEnvFrom") -}}
{{- $volumes := list
  (dict "name" "data" "persistentVolumeClaim" (dict "claimName" (printf "data-%s-1" $name)))
  (dict "name" "backups" "persistentVolumeClaim" (dict "claimName" (include "concordat.backupClaim" .)))
  (dict "name" "config" "configMap" (dict "name" $name)) -}}
{{- $mounts := list
  (dict "name" "data" "mountPath" "/var/lib/concordat")
  (dict "name" "backups" "mountPath" "/backups" "readOnly" true)
  (dict "name" "config" "mountPath" "/etc/concordat/concordatd.yaml" "subPath" "concordatd.yaml" "readOnly" true) -}}
{{- $_ := set $pod "extraVolumes" (concat $volumes (.Values.extraVolumes | default list)) -}}
{{- $_ = set $pod "extraVolumeMounts" (concat $mounts (.Values.extraVolumeMounts | default list)) -}}
{{- $command := list "/usr/bin/concordatd" "--config" "/etc/concordat/concordatd.yaml" "--node-id" "1" "--restore" (printf "/backups/%s" (trimPrefix "/backups/" .Values.restore.file)) -}}
metadata: {{- include "concordat.podMetadata" (dict "root" . "pod" $jobs "component" "restore") | nindent 2 }}
spec:
  {{- include "concordat.commandPod" (dict "root" . "name" "restore" "pod" $pod "command" $command "secrets" (include "concordat.nodeSecrets" . | fromYamlArray)) | nindent 2 }}
{{- end -}}

{{/* A job cannot be changed, so another pod gets another name. The same values find the job that has run. */}}
{{- define "concordat.restoreJob" -}}
{{ include "concordat.name" . }}-restore-{{ include "concordat.restorePod" . | sha256sum | trunc 8 }}
{{- end -}}
