{{- /* What Prometheus reads. */}}
{{- if .Values.metrics.serviceMonitor.enabled }}
{{- $monitor := .Values.metrics.serviceMonitor }}
{{- $name := include "concordat.name" . }}
{{- $usual := dict "path" "/metrics" "interval" $monitor.interval }}
{{- $host := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $authority := dict "secret" (dict "name" (include "concordat.tlsSecret" .) "key" "ca.crt") }}
{{- $nodes := merge (dict "port" "api") $usual }}
{{- if eq (include "concordat.scheme" .) "https" }}
{{- $_ := set $nodes "scheme" "https" }}
{{- $_ = set $nodes "tlsConfig" (dict "serverName" $host "ca" $authority) }}
{{- end }}
{{- with (include "concordat.access" . | fromYaml).viewerTokenSecret }}
{{- $_ := set $nodes "authorization" (dict "credentials" (dict "name" . "key" "token")) }}
{{- end }}
{{- if include "concordat.hasGroup" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name "labels" $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "concordat.selector" . | nindent 6 }}
      app.kubernetes.io/component: coordinator
  endpoints:
    - {{- mergeOverwrite $nodes ($monitor.endpoint | default dict) | toYaml | nindent 6 }}
{{- end }}
{{- range include "concordat.relays" . | fromYamlArray }}
{{- $_ := set . "root" $ }}
{{- $relays := merge (dict "port" "http") $usual }}
{{- if eq (include "concordat.relayScheme" .) "https" }}
{{- $_ := set $relays "scheme" "https" }}
{{- $_ = set $relays "tlsConfig" (dict "serverName" (printf "%s.%s.svc" .name $.Release.Namespace)) }}
{{- if .relay.tls }}{{ $_ = set $relays.tlsConfig "ca" $authority }}{{ end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name "labels" $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "concordat.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
  podMetricsEndpoints:
    - {{- mergeOverwrite $relays (deepCopy ($monitor.relayEndpoint | default dict)) | toYaml | nindent 6 }}
{{- end }}
{{- range $service, $given := .Values.metrics.services }}
{{- if $given }}
{{- $endpoint := merge (dict "port" .port) $usual }}
{{- with .tlsHost }}
{{- $_ := set $endpoint "scheme" "https" }}
{{- $_ = set $endpoint "tlsConfig" (dict "serverName" (tpl . $)) }}
{{- if $authority.secret.name }}{{ $_ = set $endpoint.tlsConfig "ca" (deepCopy $authority) }}{{ end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "concordat.metadata" (dict "root" $ "name" (print $name "-service-" $service) "labels" $monitor.labels) | nindent 2 }}
spec:
  namespaceSelector:
    matchNames: [{{ .namespace | default $.Release.Namespace | quote }}]
  selector:
    matchLabels: {{- toYaml .podLabels | nindent 6 }}
  podMetricsEndpoints:
    - {{- mergeOverwrite $endpoint (.endpoint | default dict) | toYaml | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}
