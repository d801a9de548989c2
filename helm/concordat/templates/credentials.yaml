{{- /* The Secrets of access.generate. docs/operating/kubernetes-operations.md lists them. */}}
{{- if .Values.access.generate }}
{{- $prefix := include "concordat.name" . }}
{{- $secrets := dict }}
{{- $hosts := dict (print $prefix "-certificates") (concat (include "concordat.nodeHosts" . | fromYamlArray) (.Values.tls.extraHosts | default list)) }}

{{- $services := include "concordat.services" . | fromYaml }}
{{- range $services }}{{ $_ := set $hosts .secret .hosts }}{{ end }}
{{- if include "concordat.hasGroup" . }}
{{- include "concordat.addTokens" (dict "root" . "secrets" $secrets "prefix" $prefix "services" $services) }}
{{- end }}

{{- range include "concordat.relays" . | fromYamlArray }}
{{- if .hasGeneratedToken }}
{{- $token := include "concordat.secretValue" (dict "root" $ "name" .relay.tokenSecret "key" "token") }}
{{- $_ := set $secrets .relay.tokenSecret (dict "data" (dict "token" $token)) }}
{{- end }}
{{- if and .relay.tls (not .relay.tlsSecret) }}
{{- $_ := set $hosts (print .name "-certificates") (include "concordat.hostsOf" (dict "root" $ "services" (list .name)) | fromYamlArray) }}
{{- end }}
{{- end }}

{{- if include "concordat.generatesCertificates" . }}
{{- include "concordat.addCertificates" (dict "root" . "secrets" $secrets "prefix" $prefix "hosts" $hosts) }}
{{- range $name, $wanted := $hosts }}
{{- if ne (dig $name "annotations" "concordat/hosts" "none" $secrets) (join "," $wanted) }}
{{- fail (printf "The Secret %s-ca is missing, so the chart cannot issue the certificate of %s: restore that Secret, or also delete %[1]s-certificates to replace all certificates" $prefix $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Like the volumes, the CA and the cluster secret outlive the release. Tokens do not, so that a removed service never gets its old one back. */}}
{{- range pick $secrets (print $prefix "-ca") (print $prefix "-group") }}{{ $_ := set . "annotations" (dict "helm.sh/resource-policy" "keep") }}{{ end }}
{{- include "concordat.secrets" (dict "root" . "secrets" $secrets) }}
{{- end }}
