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
{{- include "shop.hmac" (dict "key" (include "shop.seed" .root | sha256sum) "text" .name) -}}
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
{{- else if or (ne $nodes "shop-certificates") (and (lookup "v1" "Secret" $namespace $nodes) (not (lookup "v1" "Secret" $namespace $own))) -}}
{{- $nodes -}}
{{- else -}}
{{- $own -}}
{{- end -}}
{{- end -}}

{{/* HMAC-SHA256 (RFC 2104), which Helm lacks: text, and a key of 64 hexadecimal digits, which fill one block. Helm has no XOR either,
so two tables give each digit XOR 0x36 and XOR 0x5c. Decoding a URL is its only way from digits to bytes. */}}
{{- define "shop.hmac" -}}
{{- $inner := list "06" "07" "04" "05" "02" "03" "00" "01" "0e" "0f" "57" "54" "55" "52" "53" "50" -}}
{{- $outer := list "6c" "6d" "6e" "6f" "68" "69" "6a" "6b" "64" "65" "3d" "3e" "3f" "38" "39" "3a" -}}
{{- $first := "" -}}
{{- $second := "" -}}
{{- range splitList "" .key -}}
{{- $digit := int (print "0x" .) -}}
{{- $first = print $first "%" (index $inner $digit) -}}
{{- $second = print $second "%" (index $outer $digit) -}}
{{- end -}}
{{- $digest := print (urlParse $first).path .text | sha256sum -}}
{{- (urlParse (print $second (regexReplaceAll "(..)" $digest "%${1}"))).path | sha256sum -}}
{{- end -}}
