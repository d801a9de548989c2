{{- /* Names, labels and what is asked from several templates. */}}
{{- define "concordat.name" -}}
{{- .Values.fullnameOverride | default (.Values.nameOverride | default .Release.Name) | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- define "concordat.selector" -}}
app.kubernetes.io/name: concordat
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "concordat.labels" -}}
{{- $own := include "concordat.selector" . | fromYaml -}}
{{- $_ := set $own "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version) -}}
{{- $_ = set $own "app.kubernetes.io/version" .Chart.AppVersion -}}
{{- $_ = set $own "app.kubernetes.io/managed-by" .Release.Service -}}
{{- toYaml (mergeOverwrite (deepCopy (.Values.commonLabels | default dict)) $own) -}}
{{- end -}}

{{/* Metadata of an object: root, name, and further labels and annotations. */}}
{{- define "concordat.metadata" -}}
name: {{ .name }}
labels: {{- toYaml (mergeOverwrite (include "concordat.labels" .root | fromYaml) (deepCopy (.labels | default dict))) | nindent 2 }}
{{- with mergeOverwrite (deepCopy (.root.Values.commonAnnotations | default dict)) (deepCopy (.annotations | default dict)) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "concordat.image" -}}
{{ .Values.image.repository }}
{{- if .Values.image.digest }}@{{ .Values.image.digest }}{{ else }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}
{{- end -}}

{{/* Host name of the node with this ordinal; ordinals start at 1 and are the node ids. */}}
{{- define "concordat.host" -}}
{{ include "concordat.name" .root }}-{{ .ordinal }}.{{ .root.Release.Namespace }}.svc
{{- end -}}

{{/* The secret with the nodes' certificates; empty without TLS. */}}
{{- define "concordat.tlsSecret" -}}
{{- if .Values.tls.existingSecret }}{{ .Values.tls.existingSecret }}{{ else if .Values.tls.issuerRef }}{{ include "concordat.name" . }}-certificates{{ end -}}
{{- end -}}

{{/* "true" when cert-manager is asked for *.NAMESPACE.svc. A certificate of an earlier chart keeps that name, because services may use it. */}}
{{- define "concordat.hasWildcard" -}}
{{- if kindIs "bool" .Values.tls.wildcard -}}
{{- if .Values.tls.wildcard }}true{{ end -}}
{{- else if and .Values.tls.issuerRef (not .Values.tls.existingSecret) -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "concordat.tlsSecret" .) -}}
{{- if contains "*" (dig "metadata" "annotations" "cert-manager.io/alt-names" "" $secret) }}true{{ end -}}
{{- end -}}
{{- end -}}

{{/* How nodes, probes, jobs and monitors call a node. In the phase `accept` some nodes may not speak TLS yet. */}}
{{- define "concordat.scheme" -}}
{{ if and (include "concordat.tlsSecret" .) (ne (.Values.tls.phase | default "") "accept") }}https{{ else }}http{{ end }}
{{- end -}}

{{/* Seconds of a duration such as 500ms, 10s, 2m or 1h, rounded up. */}}
{{- define "concordat.seconds" -}}
{{- $number := regexFind "^[0-9]+" . | int64 -}}
{{- if hasSuffix "ms" . }}{{ div (add $number 999) 1000 }}{{ else if hasSuffix "m" . }}{{ mul $number 60 }}{{ else if hasSuffix "h" . }}{{ mul $number 3600 }}{{ else }}{{ $number }}{{ end }}
{{- end -}}
