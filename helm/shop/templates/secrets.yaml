{{- if not .Values.existingSecrets }}
{{- $secrets := dict "seed" (dict "seed" (include "shop.seed" .)) }}

{{- $group := include "shop.secret" (dict "root" . "name" "group") }}
{{- $_ := set $secrets "group" (dict "secret" $group) }}
{{- $_ = set $secrets "relay" (dict "token" (include "shop.secret" (dict "root" . "name" "token of the relays"))) }}

{{- $callers := "" }}
{{- range $name, $roles := dict "operator" "operator" "viewer" "viewer" "order" "client,participant" "inventory" "participant" }}
{{- $token := include "shop.secret" (dict "root" $ "name" (print "token of " $name)) }}
{{- $callers = printf "%stoken %s %s %s\n" $callers $roles $name (sha256sum $token) }}
{{- $own := dict "token" $token }}
{{- if contains "participant" $roles }}
{{- /* As `concordat participant secret` derives it. */}}
{{- $_ = set $own "secret" (include "shop.hmac" (dict "key" $group "text" $name)) }}
{{- end }}
{{- $_ = set $secrets $name $own }}
{{- end }}
{{- $_ = set $secrets "callers" (dict "access" $callers) }}

{{- if .Values.postgres.enabled }}
{{- range list "postgres" "orders" "inventory" "shipping" }}
{{- $_ = set $secrets (print . "-database") (dict "password" (include "shop.secret" (dict "root" $ "name" (print "password of " .)))) }}
{{- end }}
{{- end }}

{{- if eq .Values.concordat.tls.existingSecret "shop-certificates" }}
{{- $nodes := include "concordat.name" .Subcharts.concordat }}
{{- $services := dict "certificates" (list $nodes) }}
{{- range until 5 }}{{ $_ = set $services "certificates" (append $services.certificates (printf "%s-%d" $nodes (add1 .))) }}{{ end }}
{{- range include "concordat.relays" .Subcharts.concordat | fromYamlArray }}{{ $_ = set $services "certificates" (append $services.certificates .name) }}{{ end }}
{{- range list "order" "inventory" }}{{ $_ = set $services (print . "-tls") (list (print "shop-" .)) }}{{ end }}
{{- /* The authority's key is not stored, so all certificates are made together or kept together. */}}
{{- $authority := "" }}
{{- if not (lookup "v1" "Secret" .Release.Namespace "shop-certificates") }}{{ $authority = genCA "shop authority" 3650 }}{{ end }}
{{- range $name, $names := $services }}
{{- $files := dict }}
{{- if $authority }}
{{- $hosts := list "localhost" }}
{{- range $names }}{{ $hosts = append $hosts (printf "%s.%s.svc" . $.Release.Namespace) }}{{ end }}
{{- $certificate := genSignedCert (first $names) nil $hosts 3650 $authority }}
{{- $files = dict "ca.crt" $authority.Cert "tls.crt" $certificate.Cert "tls.key" $certificate.Key }}
{{- else }}
{{- range $file, $text := (lookup "v1" "Secret" $.Release.Namespace (print "shop-" $name)).data }}{{ $_ = set $files $file (b64dec $text) }}{{ end }}
{{- end }}
{{- if $files }}{{ $_ = set $secrets $name $files }}{{ end }}
{{- end }}
{{- end }}

{{- range $name, $files := $secrets }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "shop.metadata" (dict "root" $ "name" $name) | nindent 2 }}
  # With existingSecrets, Argo CD would take them for leftovers.
  annotations: {argocd.argoproj.io/sync-options: Prune=false, argocd.argoproj.io/compare-options: IgnoreExtraneous}
data:
  {{- range $file, $text := $files }}
  {{ $file }}: {{ b64enc $text | quote }}
  {{- end }}
{{- end }}
{{- end }}
