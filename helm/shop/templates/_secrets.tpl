{{- /* Passwords and tokens. All are derived from one seed, so that an upgrade has only one thing to keep. */}}

{{/* The seed of the values, or of the release, or a new one. It is stored in the values, so that all templates see the same one. */}}
{{- define "shop.seed" -}}
{{- if not .Values.seed -}}
{{- $kept := dig "data" "seed" "" (lookup "v1" "Secret" .Release.Namespace "shop-seed") | b64dec -}}
{{- $_ := set .Values "seed" ($kept | default (randAlphaNum 43)) -}}
{{- end -}}
{{- .Values.seed -}}
{{- end -}}

{{/* 64 hexadecimal digits for one purpose: root, name. */}}
{{- define "shop.secret" -}}
{{- include "concordat.secretValue" (dict "seed" (include "shop.seed" .root) "purpose" .name) -}}
{{- end -}}

{{/* An annotation that replaces pods when the passwords change. */}}
{{- define "shop.passwordsChecksum" -}}
checksum/passwords: {{ if .Values.existingSecrets }}existing{{ else }}{{ include "shop.secret" (dict "root" . "name" "checksum") | quote }}{{ end }}
{{- end -}}

{{/* The Secret with a service's certificate and key: root, name. The service shares the nodes' Secret only if the chart cannot get it one:
the nodes' certificate is the user's, or chart 0.5.0 has made it and dropped the authority's key. */}}
{{- define "shop.tlsSecret" -}}
{{- $values := .root.Values -}}
{{- $nodes := $values.concordat.tls.existingSecret -}}
{{- $own := printf "shop-%s-tls" .name -}}
{{- $namespace := .root.Release.Namespace -}}
{{- if (get $values .name).tlsSecret -}}
{{- (get $values .name).tlsSecret -}}
{{- else if not $nodes -}}
{{- $own -}}
{{- else if or (ne $nodes "shop-certificates") (and (lookup "v1" "Secret" $namespace $nodes) (not (lookup "v1" "Secret" $namespace $own)) (not (lookup "v1" "Secret" $namespace "shop-ca"))) -}}
{{- $nodes -}}
{{- else -}}
{{- $own -}}
{{- end -}}
{{- end -}}
