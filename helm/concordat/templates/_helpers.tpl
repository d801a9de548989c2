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

{{/* Metadata of an object: root, name, further labels and annotations, and a namespace unless it is the release's. */}}
{{- define "concordat.metadata" -}}
name: {{ .name }}
namespace: {{ .namespace | default .root.Release.Namespace | quote }}
labels: {{- toYaml (mergeOverwrite (include "concordat.labels" .root | fromYaml) (deepCopy (.labels | default dict))) | nindent 2 }}
{{- with mergeOverwrite (deepCopy (.root.Values.commonAnnotations | default dict)) (deepCopy (.annotations | default dict)) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "concordat.image" -}}
{{ .Values.image.repository }}
{{- if .Values.image.digest }}@{{ .Values.image.digest }}{{ else }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}
{{- end -}}

{{/* Prints "true" if image.tag is a version before `version`, and no digest replaces it. Also takes root. */}}
{{- define "concordat.isImageBefore" -}}
{{- $tag := regexFind "^v?[0-9]+[.][0-9]+[.][0-9]+$" (.root.Values.image.tag | default "") -}}
{{- if and $tag (not .root.Values.image.digest) }}{{ if semverCompare (print "<" .version) $tag }}true{{ end }}{{ end -}}
{{- end -}}

{{/* Prints "true" unless the image is known to be of 0.10.0 or later. A digest or a tag such as `stable` says nothing. */}}
{{- define "concordat.mayBeOldImage" -}}
{{- $isVersion := regexMatch "^(v?[0-9]+[.][0-9]+[.][0-9]+)?$" (.Values.image.tag | default "") -}}
{{- if or .Values.image.digest (not $isVersion) (include "concordat.isImageBefore" (dict "root" . "version" "0.10.0")) }}true{{ end -}}
{{- end -}}

{{/* Host name of the node with this ordinal; ordinals start at 1 and are the node ids. */}}
{{- define "concordat.host" -}}
{{ include "concordat.name" .root }}-{{ .ordinal }}.{{ .root.Release.Namespace }}.svc
{{- end -}}

{{/* The secret with the nodes' certificates; empty without TLS. */}}
{{- define "concordat.tlsSecret" -}}
{{- if .Values.tls.existingSecret -}}
{{- .Values.tls.existingSecret -}}
{{- else if or .Values.tls.issuerRef (include "concordat.generates" .) -}}
{{- include "concordat.name" . }}-certificates
{{- else -}}
{{- .Values.access.initSecret | default "" -}}
{{- end -}}
{{- end -}}

{{/* Prints the host names of Services, with and without the cluster's domain. Takes root and a list of `services`. */}}
{{- define "concordat.hostsOf" -}}
{{- $hosts := list -}}
{{- range .services -}}
{{- $host := printf "%s.%s.svc" . $.root.Release.Namespace -}}
{{- $hosts = append $hosts $host -}}
{{- with dig "clusterDomain" "cluster.local" $.root.Values.tls }}{{ $hosts = append $hosts (print $host "." .) }}{{ end -}}
{{- end -}}
{{- toYaml $hosts -}}
{{- end -}}

{{/* Prints the hosts of the nodes' certificate. It names five nodes, so that a resize needs no new one. */}}
{{- define "concordat.nodeHosts" -}}
{{- $services := list (include "concordat.name" .) -}}
{{- range until 5 }}{{ $services = append $services (printf "%s-%d" (first $services) (add1 .)) }}{{ end -}}
{{- include "concordat.hostsOf" (dict "root" . "services" $services) -}}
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

{{/* Prints "true" if `helm test` runs `concordat check`. */}}
{{- define "concordat.runsCheck" -}}
{{- if kindIs "bool" (.Values.test).check }}{{ if .Values.test.check }}true{{ end }}{{ else }}{{ include "concordat.isSafeSetUp" . }}{{ end -}}
{{- end -}}

{{/* Prints the limits of a disruption budget, or nothing if it is switched off. Takes its `values`, which may be missing, and the default
`policy` for pods that are not ready. */}}
{{- define "concordat.budget" -}}
{{- $values := .values | default dict -}}
{{- if dig "enabled" true $values -}}
{{- if $values.minAvailable }}minAvailable: {{ $values.minAvailable }}{{ else }}maxUnavailable: {{ dig "maxUnavailable" 1 $values }}{{ end }}
unhealthyPodEvictionPolicy: {{ $values.unhealthyPodEvictionPolicy | default .policy }}
{{- end -}}
{{- end -}}
