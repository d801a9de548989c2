{{- if and .Values.tls.issuerRef (not .Values.tls.existingSecret) }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.name" .)) | nindent 2 }}
spec:
  secretName: {{ include "concordat.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  dnsNames:
    {{- if include "concordat.hasWildcard" . }}
    {{- include "concordat.hostsOf" (dict "root" . "services" (list "*")) | nindent 4 }}
    {{- else }}
    {{- include "concordat.nodeHosts" . | nindent 4 }}
    {{- end }}
    - localhost
  # Nodes show it to each other, too.
  usages: [server auth, client auth]
{{- range include "concordat.relays" . | fromYamlArray }}
{{- if and .relay.tls (not .relay.tlsSecret) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
spec:
  secretName: {{ include "concordat.relayTlsSecret" (set . "root" $) }}
  issuerRef: {{- toYaml $.Values.tls.issuerRef | nindent 4 }}
  dnsNames:
    {{- include "concordat.hostsOf" (dict "root" $ "services" (list .name)) | nindent 4 }}
    - localhost
  usages: [server auth]
{{- end }}
{{- end }}
{{- end }}
