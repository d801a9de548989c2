{{- /* The tables that services need for their transactions.

A hook cannot create them before an upgrade, because branches in doubt may lock the old tables, and need working coordinators to end.
Nor can it run before extraObjects, which the job may need. But with --wait, a later hook waits for pods that wait for the tables.
So an ordinary job runs in both cases, with enough retries to outlast the nodes' restart. The later hook runs as well, so that Helm
waits for the tables and reports a failure. */}}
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
{{- /* kubectl takes a hook for an ordinary job, and cannot change it. So each changed pod gets a new name. */}}
{{- $jobs := dict (printf "%s-%s" (trunc 54 $name) (print $name $metadata $spec | sha256sum | trunc 8)) $hook }}
{{- if or $.Values.extraObjects $.Release.IsUpgrade }}
{{- /* A job cannot be repeated, so each revision gets a new name too. */}}
{{- $_ := set $jobs (printf "%s-%s" (trunc 54 $name) (print $name $.Release.Revision $metadata $spec | sha256sum | trunc 8)) dict }}
{{- end }}
{{- range $job, $annotations := $jobs }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "concordat.metadata" (dict "root" $ "name" $job "annotations" $annotations) | nindent 2 }}
spec:
  backoffLimit: {{ if $annotations }}3{{ else }}6{{ end }}
  template:
    metadata: {{- $metadata | nindent 6 }}
    spec:
      {{- $spec | nindent 6 }}
{{- end }}
{{- end }}
