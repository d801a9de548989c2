{{- if include "concordat.hasGroup" . }}
apiVersion: apps/v1
kind: StatefulSet
{{- $annotations := include "concordat.setAnnotations" . | fromYaml }}
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.name" .) "annotations" $annotations) | nindent 2 }}
spec:
  serviceName: {{ include "concordat.name" . }}-peers
  replicas: {{ include "concordat.pods" . }}
  updateStrategy: {{- toYaml .Values.updateStrategy | nindent 4 }}
  # Delete would stay in force after a scale-down, and return with a rollback. Scaling to 0 would then delete every decision.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: {{ (.Values.storage.retention).whenDeleted | default "Retain" }}
    whenScaled: Retain
  # A group elects its leader when a majority is up; one after the other would wait for ever.
  podManagementPolicy: Parallel
  ordinals:
    start: 1
  selector:
    matchLabels:
      {{- include "concordat.selector" . | nindent 6 }}
      app.kubernetes.io/component: coordinator
  template: {{- include "concordat.nodePod" . | trim | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      {{- include "concordat.claim" . | nindent 6 }}
{{- end }}
