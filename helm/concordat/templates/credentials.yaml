{{- /* The Secrets of access.generate. docs/operating/kubernetes-operations.md lists them. Without a cluster, credentials-job.yaml creates them. */}}
{{- if and (include "concordat.generates" .) (include "concordat.seesCluster" .) }}
{{- $plan := include "concordat.credentials" . | fromYaml }}
{{- $prefix := $plan.prefix }}
{{- $secrets := dict }}
{{- with $plan.callers }}{{ include "concordat.addTokens" (dict "root" $ "secrets" $secrets "prefix" $prefix "callers" .) }}{{ end }}
{{- range $plan.tokens }}
{{- $_ := set $secrets . (dict "data" (dict "token" (include "concordat.secretValue" (dict "root" $ "name" . "key" "token")))) }}
{{- end }}

{{- with $plan.hosts }}
{{- include "concordat.addCertificates" (dict "root" $ "secrets" $secrets "prefix" $prefix "hosts" .) }}
{{- range $name, $wanted := . }}
{{- if ne (dig $name "annotations" "concordat/hosts" "none" $secrets) (join "," $wanted) }}
{{- fail (printf "The Secret %s-ca is missing, so the chart cannot issue the certificate of %s: restore that Secret, or also delete %[1]s-certificates to replace all certificates" $prefix $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Like the volumes, the CA and the cluster secret outlive the release. Tokens do not, so that a removed service never gets its old one back. */}}
{{- range pick $secrets (print $prefix "-ca") (print $prefix "-group") }}{{ $_ := set . "annotations" (dict "helm.sh/resource-policy" "keep") }}{{ end }}
{{- include "concordat.secrets" (dict "root" . "secrets" $secrets) }}
{{- range $name, $namespace := $plan.copies }}
{{- include "concordat.secrets" (dict "root" $ "secrets" (pick $secrets $name) "namespace" $namespace) }}
{{- end }}
{{- end }}
