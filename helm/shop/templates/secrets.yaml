{{- $secrets := dict "seed" (dict "seed" (include "shop.seed" .)) }}

{{- $group := include "shop.secret" (dict "root" . "name" "group") }}
{{- $_ := set $secrets "group" (dict "secret" $group) }}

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
{{- $files := dict }}
{{- range $name, $text := (lookup "v1" "Secret" .Release.Namespace "shop-certificates").data }}
{{- $_ = set $files $name (b64dec $text) }}
{{- end }}
{{- if not $files }}
{{- $authority := genCA "shop authority" 3650 }}
{{- $hosts := list (printf "*.%s.svc" .Release.Namespace) "localhost" }}
{{- $certificate := genSignedCert "shop" nil $hosts 3650 $authority }}
{{- $files = dict "ca.crt" $authority.Cert "tls.crt" $certificate.Cert "tls.key" $certificate.Key }}
{{- end }}
{{- $_ = set $secrets "certificates" $files }}
{{- end }}

{{- range $name, $files := $secrets }}
---
apiVersion: v1
kind: Secret
metadata: {{- include "shop.metadata" (dict "root" $ "name" $name) | nindent 2 }}
data:
  {{- range $file, $text := $files }}
  {{ $file }}: {{ b64enc $text | quote }}
  {{- end }}
{{- end }}
