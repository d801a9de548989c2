{{- /* Settings of concordatd. */}}

{{/* host:port of a listener; an IPv6 address may come with brackets or without. */}}
{{- define "concordat.listen" -}}
{{- $address := .root.Values.listenAddress -}}
{{- if and (contains ":" $address) (not (hasPrefix "[" $address)) }}[{{ $address }}]{{ else }}{{ $address }}{{ end }}:{{ int .port }}
{{- end -}}

{{/* "true" when nodes with certificates serve connections without TLS, too. */}}
{{- define "concordat.acceptsPlain" -}}
{{- if has (.Values.tls.phase | default "") (list "accept" "prefer") }}true{{ else if (.Values.config.tls).accept_plain }}true{{ end -}}
{{- end -}}

{{- define "concordat.members" -}}
{{- range $ordinal := untilStep 1 (int (add1 (include "concordat.addresses" . | int))) 1 }}
{{- $host := include "concordat.host" (dict "root" $ "ordinal" $ordinal) }}
- id: {{ $ordinal }}
  peer_address: {{ $host }}:{{ int $.Values.ports.peer }}
  api_url: {{ include "concordat.scheme" $ }}://{{ $host }}:{{ int $.Values.ports.api }}
{{- end }}
{{- end -}}

{{/* Settings that the chart decides, over those of the values. */}}
{{- define "concordat.config" -}}
{{- $node := dict "cluster_name" (.Values.clusterName | default .Release.Name) "data_directory" "/var/lib/concordat" "drain_notice" .Values.drainNotice -}}
{{- $_ := set $node "members" (include "concordat.members" . | fromYamlArray) -}}
{{- $log := dict "peer_listen" (include "concordat.listen" (dict "root" . "port" .Values.ports.peer)) -}}
{{- $api := dict "listen" (include "concordat.listen" (dict "root" . "port" .Values.ports.api)) -}}
{{- $_ = set $api "insecure" (not (not (or .Values.acceptUnencryptedTraffic .Values.access.notYetRequired))) -}}
{{- if and (include "concordat.access" . | fromYaml).existingSecret (not .Values.access.notYetRequired) -}}
{{- $_ = set $api "access_file" "/etc/concordat/access/access" -}}
{{- end -}}
{{- $participants := dict -}}
{{- if (include "concordat.access" . | fromYaml).groupSecret -}}
{{- $participants = dict "secret_file" "/etc/concordat/group/secret" -}}
{{- end -}}
{{- $tls := dict -}}
{{- if include "concordat.tlsSecret" . -}}
{{- $tls = dict "certificate_file" "/etc/concordat/tls/tls.crt" "key_file" "/etc/concordat/tls/tls.key" "ca_file" "/etc/concordat/tls/ca.crt" -}}
{{- if include "concordat.acceptsPlain" . }}{{ $_ = set $tls "accept_plain" true }}{{ end -}}
{{- end -}}
{{- /* A pod's name is its node's for good, so one with an empty volume is the successor of the one that is silent. */}}
{{- $usual := dict "node" (dict "replace_after" "30s") -}}
{{- /* Nodes of 0.9.0 protect nothing without these settings, and fail `concordat check`. Later ones ignore them. */}}
{{- if and (include "concordat.mayBeOldImage" .) (or (include "concordat.isSafeSetUp" .) (include "concordat.runsCheck" .)) -}}
{{- $_ = set $usual "api" (dict "enforce_owners" true) -}}
{{- $_ = set $usual "participants" (dict "protect_names" true) -}}
{{- end -}}
{{- /* Nodes that do not ask Kubernetes also return with kept volumes. */}}
{{- if not (include "concordat.followsPods" .) -}}
{{- $_ = set $usual.node "rejoin" true -}}
{{- end -}}
{{- $own := dict "node" $node "api" $api "log" $log "tls" $tls "participants" $participants -}}
{{- if include "concordat.followsPods" . -}}
{{- $_ = set $own "kubernetes" (dict "stateful_set" (printf "%s/%s" .Release.Namespace (include "concordat.name" .))) -}}
{{- end -}}
{{- toYaml (mergeOverwrite $usual (deepCopy .Values.config) $own) -}}
{{- end -}}

{{/* A node that stops has this long: what the values say, and never less than it needs to drain. */}}
{{- define "concordat.gracePeriod" -}}
{{- $deadline := (.Values.config.node).drain_deadline | default "10s" -}}
{{- $needed := add (include "concordat.seconds" .Values.drainNotice) (include "concordat.seconds" $deadline) 1 -}}
{{- if include "concordat.followsPods" . -}}
{{- $leaves := (.Values.config.node).leave_deadline | default "60s" -}}
{{- $needed = add $needed 5 (include "concordat.seconds" $leaves) -}}
{{- end -}}
{{- max $needed (int .Values.terminationGracePeriodSeconds) -}}
{{- end -}}
