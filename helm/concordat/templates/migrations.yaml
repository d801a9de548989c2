{{- /* The tables that services need for their transactions. An upgrade makes newer ones last: branches in doubt may keep the old
ones, and need working coordinators to end.

Helm makes extraObjects after the hook pre-install, and a job may need them. An ordinary job then makes the tables, because pods that
wait for them would hold up a later hook. The hook post-install runs as well, so that the installation waits and reports a failure. */}}
{{- $first := ternary "post-install" "pre-install" (not (not .Values.extraObjects)) }}
{{- $hook := dict "helm.sh/hook" (printf "%s,post-upgrade" $first) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- range .Values.migrations }}
{{- $name := printf "%s-schema-%s" (include "concordat.name" $) .name }}
{{- $owner := dict "name" "owner" "secret" .existingSecret "path" "/etc/concordat/owner" }}
{{- $command := list "/usr/bin/concordat" "schema" "apply" "--password-file" "/etc/concordat/owner/password" }}
{{- range $purpose, $roles := .grants }}
{{- /* Kubernetes would expand $(NAME) in a role's name. */}}
{{- range toStrings $roles }}{{ $command = concat $command (list "--grant" (print $purpose "=" (replace "$" "$$" .))) }}{{ end }}
{{- end }}
{{- $database := dict "name" "CONCORDAT_DATABASE" "value" .database }}
{{- $metadata := include "concordat.podMetadata" (dict "root" $ "pod" ($.Values.jobs | default dict) "component" "schema") }}
{{- $spec := include "concordat.commandPod" (dict "root" $ "name" "schema" "command" $command "env" (list $database) "secrets" (list $owner)) }}
{{- $jobs := dict $name $hook }}
{{- if and $.Values.extraObjects $.Release.IsInstall }}
{{- /* A job cannot be changed, and every sync of Argo CD is an installation: another pod gets another name. */}}
{{- $_ := set $jobs (printf "%s-%s" (trunc 54 $name) (print $name $metadata $spec | sha256sum | trunc 8)) dict }}
{{- end }}
{{- range $job, $annotations := $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "concordat.metadata" (dict "root" $ "name" $job "annotations" $annotations) | nindent 2 }}
spec:
  backoffLimit: 3
  template:
    metadata: {{- $metadata | nindent 6 }}
    spec:
      {{- $spec | nindent 6 }}
{{- end }}
{{- end }}
