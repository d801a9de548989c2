{{- if include "concordat.hasGroup" . }}
{{- $name := include "concordat.name" . }}
{{- $claim := include "concordat.claim" . | fromYaml }}
{{- $labels := merge (dict "app.kubernetes.io/component" "coordinator") ($claim.metadata.labels | default dict) }}
{{- $annotations := merge (include "concordat.kept" . | fromYaml) ($claim.metadata.annotations | default dict) }}
{{- $metadata := include "concordat.metadata" (dict "root" . "name" (printf "data-%s-1" $name) "labels" $labels "annotations" $annotations) | fromYaml }}
{{- $volume := dict "apiVersion" "v1" "kind" "PersistentVolumeClaim" "metadata" $metadata "spec" $claim.spec | toYaml }}
{{- $component := dict "app.kubernetes.io/component" "restore" }}
# What recover.sh creates. Helm runs nothing of it, so no upgrade, rollback or restart can repeat a recovery.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordat.metadata" (dict "root" . "name" (print $name "-recovery")) | nindent 2 }}
data:
  resize: {{ .Values.resize.by | default "nodes" }}
  backups: {{ include "concordat.backupClaim" . | quote }}
  claim: |
    {{- $volume | nindent 4 }}
  job: |
    apiVersion: batch/v1
    kind: Job
    metadata: {{- include "concordat.metadata" (dict "root" . "name" (print $name "-recovery") "labels" $component "annotations" (include "concordat.kept" . | fromYaml)) | nindent 6 }}
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 900
      template: {{- include "concordat.restorePod" (dict "root" .) | nindent 8 }}
{{- /* No node's pod can restore, and no node runs while restore.file is set. So the value cannot stay behind and restore again. */}}
{{- if (.Values.restore).file }}
---
# The StatefulSet takes it over by its name.
{{ $volume }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.restoreJob" .) "labels" $component) | nindent 2 }}
spec:
  backoffLimit: 1
  template: {{- include "concordat.restoreFilePod" . | nindent 4 }}
{{- end }}
{{- end }}
