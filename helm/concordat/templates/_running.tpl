{{- /* What an upgrade meets. Helm sees the cluster in an upgrade; `helm template`, and with it Argo CD, sees nothing of it. */}}

{{/* Of the StatefulSet that is there: how many pods it wants, are ready, and are of its last version; the checksum, account and Secrets of its pods; the
template of its claim; the settings of its nodes, and how many members they list or had before a pause; the job that restores it;
whether the chart has generated its credentials.
Empty when none is seen. */}}
{{- define "concordat.running" -}}
{{- if .Release.IsUpgrade -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "concordat.name" .) -}}
{{- $claim := index .spec.volumeClaimTemplates 0 -}}
{{- $map := lookup "v1" "ConfigMap" $.Release.Namespace (include "concordat.name" $) | default dict -}}
{{- $settings := get ($map.data | default dict) "concordatd.yaml" | default "{}" | fromYaml -}}
{{- $annotations := .metadata.annotations | default dict -}}
replicas: {{ int .spec.replicas }}
ready: {{ int (.status).readyReplicas }}
updated: {{ int (.status).updatedReplicas }}
checksum: {{ get $annotations "checksum/pods" | quote }}
restoreJob: {{ get $annotations "concordat/restore-job" | quote }}
generates: {{ hasKey $annotations "checksum/credentials" }}
account: {{ .spec.template.spec.serviceAccountName | default "default" | quote }}
{{- range .spec.template.spec.volumes }}
{{- if has .name (list "tls" "access") }}
{{ .name }}Secret: {{ (.secret).secretName | quote }}
{{- end }}
{{- end }}
claim: {{- dict "metadata" (pick $claim.metadata "name" "labels" "annotations") "spec" $claim.spec | toYaml | nindent 2 }}
settings: {{- toYaml $settings | nindent 2 }}
{{- $paused := and (not .spec.replicas) (get $annotations "concordat/members") }}
members: {{ if $paused }}{{ int $paused }}{{ else if $settings.kubernetes }}{{ int .spec.replicas }}{{ else }}{{ ($settings.node).members | default (list dict) | len }}{{ end }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* "true" when this upgrade finds another number of pods or members than it leaves. A pause changes no members. */}}
{{- define "concordat.changesMembers" -}}
{{- $running := include "concordat.running" . | fromYaml -}}
{{- $wanted := include "concordat.pods" . | int -}}
{{- if and $running $wanted (or (ne (int $running.replicas | default $wanted) $wanted) (ne (int $running.members) $wanted)) }}true{{ end -}}
{{- end -}}

{{/* "true" when jobs have to resize the group: because the values say so, or because this upgrade changes the members of nodes that do not
follow the pods yet. */}}
{{- define "concordat.usesJobs" -}}
{{- $running := include "concordat.running" . | fromYaml -}}
{{- $isOfJobs := and $running (not ($running.settings).kubernetes) -}}
{{- if or (not (include "concordat.followsPods" .)) (and $isOfJobs (include "concordat.changesMembers" .)) }}true{{ end -}}
{{- end -}}

{{/* "true" when this upgrade runs jobs that resize the group. They correct what others have changed, too. A single node that stays alone
needs none. */}}
{{- define "concordat.resizes" -}}
{{- if and .Values.resize.enabled .Release.IsUpgrade (include "concordat.usesJobs" .) (not (include "concordat.lacksOperator" .)) -}}
{{- $isAlone := and (eq (int .Values.replicas) 1) (include "concordat.running" .) (not (include "concordat.changesMembers" .)) -}}
{{- if not (or $isAlone (include "concordat.isStopped" .)) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* A claim's template never changes, so an upgrade keeps the one that is there. */}}
{{- define "concordat.claim" -}}
{{- $running := include "concordat.running" . | fromYaml -}}
{{- if $running.claim -}}
{{- toYaml $running.claim -}}
{{- else -}}
metadata:
  name: data
  {{- with .Values.storage.labels }}
  labels: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.storage.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storage.storageClassName }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .Values.storage.size }}
{{- end -}}
{{- end -}}

{{/* Of a size such as 512Mi, 10Gi or 1Ti, to compare. */}}
{{- define "concordat.mebibytes" -}}
{{- mul (regexFind "^[0-9]+" .) (get (dict "Gi" 1024 "Ti" 1048576) (regexFind "[A-Za-z]*$" .) | default 1) -}}
{{- end -}}
