{{- /* Values that contradict each other: one sentence each, which names the value to change. */}}
{{- $group := .Subcharts.concordat }}
{{- if not (include "concordat.hasGroup" $group) }}
{{- fail "The shop needs a group: set concordat.group.enabled to true" }}
{{- end }}
{{- if not (include "concordat.tlsSecret" $group) }}
{{- fail "The shop's services speak only TLS: set concordat.tls.existingSecret to \"shop-certificates\", which the chart makes, or to a secret of yours" }}
{{- end }}
{{- range $name, $made := dict "existingSecret" "shop-callers" "groupSecret" "shop-group" }}
{{- if ne (get $group.Values.access $name) $made }}
{{- fail (printf "The chart makes the credentials of the shop's services: set concordat.access.%s to %q" $name $made) }}
{{- end }}
{{- end }}
{{- if and .Values.existingSecrets (dig "metadata" "annotations" "meta.helm.sh/release-name" "" (lookup "v1" "Secret" .Release.Namespace "shop-seed")) }}
{{- fail "Helm has made the shop's Secrets, and would now delete them: set existingSecrets to false" }}
{{- end }}
{{- if and .Values.seed (lt (len .Values.seed) 16) }}
{{- fail "seed is too easy to guess: give it 16 characters or more, or remove it" }}
{{- end }}

{{- $relay := $group.Values.relay }}
{{- $databases := dict "order.database" .Values.order.database "inventory.database" .Values.inventory.database "shipping.database" .Values.shipping.database }}
{{- $brokers := dict "shipping.brokers" .Values.shipping.brokers }}
{{- if $relay.enabled }}
{{- $_ := set $databases "concordat.relay.config.database.conninfo" (($relay.config.database).conninfo | default "") }}
{{- $_ = set $brokers "concordat.relay.config.kafka.bootstrap_servers" (($relay.config.kafka).bootstrap_servers | default "") }}
{{- end }}
{{- range $server, $addresses := dict "postgres" $databases "kafka" $brokers }}
{{- $own := dict }}
{{- range $path, $address := $addresses }}
{{- $_ := set $own $path (regexMatch (printf "(^|[@=/])shop-%s($|[:/ ])" $server) (toString $address)) }}
{{- if and (get $own $path) (not (get $.Values $server).enabled) }}
{{- fail (printf "%s.enabled is false, and %s still names shop-%[1]s: set it to your server" $server $path) }}
{{- end }}
{{- end }}
{{- range $service, $path := dict "order.database" "concordat.relay.config.database.conninfo" "shipping.brokers" "concordat.relay.config.kafka.bootstrap_servers" }}
{{- if and (hasKey $own $path) (ne (get $own $service) (get $own $path)) }}
{{- fail (printf "Only one of %s and %s names shop-%s, so no order would be shipped: let both name the same server" $service $path $server) }}
{{- end }}
{{- end }}
{{- end }}
