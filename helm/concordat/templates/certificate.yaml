{{- if and .Values.tls.issuerRef (not .Values.tls.existingSecret) }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.name" .)) | nindent 2 }}
spec:
  secretName: {{ include "concordat.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  dnsNames:
    {{- $services := list (include "concordat.name" .) }}
    {{- range until 5 }}{{ $services = append $services (printf "%s-%d" (first $services) (add1 .)) }}{{ end }}
    {{- if include "concordat.hasWildcard" . }}{{ $services = list "*" }}{{ end }}
    {{- range $services }}
    {{- $host := printf "%s.%s.svc" . $.Release.Namespace }}
    - "{{ $host }}"
    {{- with dig "clusterDomain" "cluster.local" $.Values.tls }}
    - "{{ $host }}.{{ . }}"
    {{- end }}
    {{- end }}
    - localhost
  # Nodes show it to each other, too.
  usages: [server auth, client auth]
{{- range include "concordat.relays" . | fromYamlArray }}
{{- if and .relay.tls (not .relay.tlsSecret) }}
{{- $host := printf "%s.%s.svc" .name $.Release.Namespace }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
spec:
  secretName: {{ include "concordat.relayTlsSecret" (set . "root" $) }}
  issuerRef: {{- toYaml $.Values.tls.issuerRef | nindent 4 }}
  dnsNames:
    - "{{ $host }}"
    {{- with dig "clusterDomain" "cluster.local" $.Values.tls }}
    - "{{ $host }}.{{ . }}"
    {{- end }}
    - localhost
  usages: [server auth]
{{- end }}
{{- end }}
{{- end }}
