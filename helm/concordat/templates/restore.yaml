{{- /* No node's pod can restore, and no node runs while restore.file is set. So the value cannot stay behind and restore again. */}}
{{- if and (.Values.restore).file (include "concordat.hasGroup" .) }}
{{- $claim := include "concordat.claim" . | fromYaml }}
{{- $labels := merge (dict "app.kubernetes.io/component" "coordinator") ($claim.metadata.labels | default dict) }}
{{- $annotations := merge (include "concordat.keptClaim" . | fromYaml) ($claim.metadata.annotations | default dict) }}
# The StatefulSet takes it over by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{- include "concordat.metadata" (dict "root" . "name" (printf "data-%s-1" (include "concordat.name" .)) "labels" $labels "annotations" $annotations) | nindent 2 }}
spec: {{- toYaml $claim.spec | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.restoreJob" .) "labels" (dict "app.kubernetes.io/component" "restore")) | nindent 2 }}
spec:
  backoffLimit: 1
  template: {{- include "concordat.restorePod" . | nindent 4 }}
{{- end }}
