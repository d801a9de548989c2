{{- /* The Concordat chart's templates generate the credentials. The shop calls them itself, because a subchart cannot read `seed`. */}}
{{- if not .Values.existingSecrets }}
{{- $group := .Subcharts.concordat }}
{{- $seed := include "shop.seed" . }}
{{- $secrets := dict "shop-seed" (dict "data" (dict "seed" $seed)) }}

{{- $services := dict "order" (dict "roles" "client,participant" "secret" "shop-order") "inventory" (dict "roles" "participant" "secret" "shop-inventory") }}
{{- $callers := merge (dict "operator" (dict "roles" "operator" "secret" "shop-operator") "viewer" (dict "roles" "viewer" "secret" "shop-viewer")) $services }}
{{- include "concordat.addTokens" (dict "root" . "secrets" $secrets "prefix" "shop" "seed" $seed "callers" $callers) }}
{{- $_ := set $secrets "shop-relay" (dict "data" (dict "token" (include "shop.secret" (dict "root" . "name" "token of the relays")))) }}

{{- if .Values.postgres.enabled }}
{{- range list "postgres" "orders" "inventory" "shipping" }}
{{- $password := include "shop.secret" (dict "root" $ "name" (print "password of " .)) }}
{{- $_ = set $secrets (printf "shop-%s-database" .) (dict "data" (dict "password" $password)) }}
{{- end }}
{{- end }}

{{- if eq .Values.concordat.tls.existingSecret "shop-certificates" }}
{{- $nodes := include "concordat.nodeHosts" $group | fromYamlArray }}
{{- /* No relay uses this certificate. But without their hosts, an upgrade would replace it. */}}
{{- range include "concordat.relays" $group | fromYamlArray }}{{ $nodes = append $nodes (printf "%s.%s.svc" .name $.Release.Namespace) }}{{ end }}
{{- $hosts := dict "shop-certificates" $nodes }}
{{- range keys $services }}{{ $_ = set $hosts (printf "shop-%s-tls" .) (list (printf "shop-%s.%s.svc" . $.Release.Namespace)) }}{{ end }}
{{- include "concordat.addCertificates" (dict "root" . "secrets" $secrets "prefix" "shop" "hosts" $hosts) }}
{{- end }}

{{- range $name, $secret := $secrets }}
{{- $_ = set $secret "labels" (include "shop.selector" (dict "root" $ "name" (trimPrefix "shop-" $name)) | fromYaml) }}
{{- end }}
{{- /* With existingSecrets, Argo CD would take them for leftovers. */}}
{{- $kept := dict "argocd.argoproj.io/sync-options" "Prune=false" "argocd.argoproj.io/compare-options" "IgnoreExtraneous" }}
{{- include "concordat.secrets" (dict "root" . "secrets" $secrets "annotations" $kept) }}
{{- end }}
