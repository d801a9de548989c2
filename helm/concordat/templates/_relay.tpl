{{- /* Parts of the relays. All but the first template take an entry of its list, with `root`. */}}

{{/* A list of the relays that are enabled. `relay` holds the values of one, and `path` says where they are. Each has its own
`component`, because the selector of a Deployment cannot change, and must not match the pods of another one. */}}
{{- define "concordat.relays" -}}
{{- $name := include "concordat.name" . -}}
{{- $all := list -}}
{{- if .Values.relay.enabled -}}
{{- $all = append $all (dict "path" "relay" "component" "relay" "name" (print $name "-relay") "relay" (deepCopy .Values.relay)) -}}
{{- end -}}
{{- range $key, $own := .Values.relays -}}
{{- if and (kindIs "map" $own) (dig "enabled" true $own) -}}
{{- $relay := mergeOverwrite (deepCopy $.Values.relay) (deepCopy $own) -}}
{{- $all = append $all (dict "path" (print "relays." $key) "component" (print "relay-" $key) "name" (print $name "-relay-" $key) "relay" $relay) -}}
{{- end -}}
{{- end -}}
{{- /* access.generate protects each relay's endpoint, unless its values do so in their own way. */ -}}
{{- range ternary $all list (not (not (include "concordat.generates" .))) -}}
{{- $http := (.relay.config).http | default dict -}}
{{- if not (or .relay.tokenSecret $http.token_file) -}}
{{- $_ := mergeOverwrite . (dict "hasGeneratedToken" true "relay" (dict "tokenSecret" (print .name "-token"))) -}}
{{- end -}}
{{- if not (or (kindIs "bool" .relay.tls) $http.certificate_file $.Values.tls.existingSecret) }}{{ $_ := set .relay "tls" true }}{{ end -}}
{{- end -}}
{{- toYaml $all -}}
{{- end -}}

{{/* Settings of concordat-relay. */}}
{{- define "concordat.relayConfig" -}}
{{- $http := dict "address" (.root.Values.listenAddress | trimPrefix "[" | trimSuffix "]") "port" (int .relay.port) -}}
{{- if .relay.tls -}}
{{- $_ := set $http "certificate_file" "/etc/concordat/tls/tls.crt" -}}
{{- $_ = set $http "key_file" "/etc/concordat/tls/tls.key" -}}
{{- end -}}
{{- if .relay.tokenSecret -}}
{{- $_ := set $http "token_file" "/etc/concordat/relay-token/token" -}}
{{- end -}}
{{- toYaml (mergeOverwrite (deepCopy .relay.config) (dict "http" $http)) -}}
{{- end -}}

{{/* What the relay's endpoint speaks: TLS when it has a certificate, be it the chart's or one that the settings name. */}}
{{- define "concordat.relayScheme" -}}
{{ if ((include "concordat.relayConfig" . | fromYaml).http).certificate_file }}https{{ else }}http{{ end }}
{{- end -}}

{{/* Where relays run unless the values say so: on different machines, where that is possible. */}}
{{- define "concordat.relayPlacement" -}}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "concordat.selector" .root | nindent 8 }}
        app.kubernetes.io/component: {{ .component }}
{{- end -}}

{{/* The secret with the relay's certificate. Without nodes, tls.existingSecret is the relays' own. */}}
{{- define "concordat.relayTlsSecret" -}}
{{- $isIssued := and (or .root.Values.tls.issuerRef (include "concordat.generates" .root)) (not .root.Values.tls.existingSecret) -}}
{{- .relay.tlsSecret | default (ternary (print .name "-certificates") (include "concordat.tlsSecret" .root) (not (not $isIssued))) -}}
{{- end -}}

{{/* Secrets that a relay reads. */}}
{{- define "concordat.relaySecrets" -}}
{{- with .relay.existingSecret }}
- {name: secrets, secret: {{ . }}, path: /etc/concordat/secrets}
{{- end }}
{{- with .relay.tokenSecret }}
- {name: relay-token, secret: {{ . }}, path: /etc/concordat/relay-token}
{{- end }}
{{- if .relay.tls }}
- {name: tls, secret: {{ include "concordat.relayTlsSecret" . }}, path: /etc/concordat/tls}
{{- end }}
{{- end -}}
