{{- if include "concordat.backsUp" . }}
{{- $backup := .Values.backup }}
{{- $name := printf "%s-backup" (include "concordat.name" .) }}
{{- $metadata := include "concordat.podMetadata" (dict "root" . "pod" (.Values.jobs | default dict) "component" "backup") }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name) | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  {{- with $backup.timeZone }}
  timeZone: {{ . | quote }}
  {{- end }}
  suspend: {{ not (not (include "concordat.isStopped" .)) }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A pod that never starts would block all later backups.
      activeDeadlineSeconds: 1800
      template:
        metadata: {{- $metadata | nindent 10 }}
        spec:
          {{- include "concordat.backupPod" . | nindent 10 }}
{{- $spec := include "concordat.volumePod" . }}
---
# Many storage classes bind a claim only when a pod uses it. Without this job, `helm --wait` would wait for the first backup.
apiVersion: batch/v1
kind: Job
metadata: {{- include "concordat.metadata" (dict "root" . "name" (printf "%s-volume-%s" $name (print $metadata $spec | sha256sum | trunc 8))) | nindent 2 }}
spec:
  backoffLimit: 1
  template:
    metadata: {{- $metadata | nindent 6 }}
    spec:
      {{- $spec | nindent 6 }}
{{- if not $backup.existingClaim }}
{{- $inherited := include "concordat.inheritedClass" . }}
{{- $annotations := include "concordat.kept" . | fromYaml }}
{{- with $inherited }}{{ $_ := set $annotations "concordat/inherited-class" . }}{{ end }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.backupClaim" .) "annotations" $annotations) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $backup.storageClassName | default $inherited }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $backup.size }}
{{- end }}
{{- if .Values.metrics.prometheusRule.enabled }}
{{- $job := printf "{namespace=%q,cronjob=%q}" .Release.Namespace $name }}
---
# These metrics come from kube-state-metrics.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name "labels" .Values.metrics.prometheusRule.labels) | nindent 2 }}
spec:
  groups:
    - name: concordat-backup
      rules:
        - alert: ConcordatBackupFails
          expr: |-
            kube_cronjob_status_last_schedule_time{{ $job }}
            unless kube_cronjob_status_last_successful_time{{ $job }} >= kube_cronjob_status_last_schedule_time{{ $job }}
          for: 30m
          labels: {severity: warning}
          annotations:
            summary: The last scheduled backup has not succeeded; see the log and the events of its job
{{- end }}
{{- end }}
