{{- /* Says where the credentials come from: access.generate, access.initSecret, or Secrets that the values name one by one. */}}

{{/* Prints "true" for the two set-ups that switch all safety options on. */}}
{{- define "concordat.isSafeSetUp" -}}
{{- if or .Values.access.generate .Values.access.initSecret }}true{{ end -}}
{{- end -}}

{{/* Prints "true" if the chart has its own CA. */}}
{{- define "concordat.generatesCertificates" -}}
{{- if and .Values.access.generate (not .Values.tls.existingSecret) (not .Values.tls.issuerRef) }}true{{ end -}}
{{- end -}}

{{/* Prints the names of the Secrets in use, under the keys that they have in the value `access`. */}}
{{- define "concordat.access" -}}
{{- $names := deepCopy .Values.access -}}
{{- if .Values.access.generate -}}
{{- range $key, $suffix := dict "existingSecret" "callers" "groupSecret" "group" "operatorTokenSecret" "operator" "viewerTokenSecret" "viewer" -}}
{{- $_ := set $names $key (print (include "concordat.name" $) "-" $suffix) -}}
{{- end -}}
{{- end -}}
{{- with .Values.access.initSecret }}{{ $_ := mergeOverwrite $names (dict "existingSecret" . "groupSecret" .) }}{{ end -}}
{{- toYaml $names -}}
{{- end -}}

{{/* Prints "true" if the nodes require tokens, and the chart's jobs have no operator's token. */}}
{{- define "concordat.lacksOperator" -}}
{{- $access := include "concordat.access" . | fromYaml -}}
{{- if and $access.existingSecret (not $access.operatorTokenSecret) }}true{{ end -}}
{{- end -}}

{{/* Prints the `roles`, `secret` and `hosts` of each entry of access.services. An entry that is null was removed. */}}
{{- define "concordat.services" -}}
{{- $services := dict -}}
{{- range $name, $given := .Values.access.services -}}
{{- if $given -}}
{{- $hosts := list -}}
{{- $domain := dig "clusterDomain" "cluster.local" $.Values.tls -}}
{{- range toStrings $given -}}
{{- $hosts = append $hosts . -}}
{{- if and $domain (hasSuffix ".svc" .) }}{{ $hosts = append $hosts (print . "." $domain) }}{{ end -}}
{{- end -}}
{{- $_ := set $services $name (dict "roles" "client,participant" "secret" (print (include "concordat.name" $) "-service-" $name) "hosts" $hosts) -}}
{{- end -}}
{{- end -}}
{{- toYaml $services -}}
{{- end -}}

{{/* Prints a warning if the release publishes nodes that require no token. */}}
{{- define "concordat.openWarning" -}}
{{- $values := .Values -}}
{{- $ways := dict "ingress.enabled" $values.ingress.enabled "httpRoute.enabled" ($values.httpRoute).enabled
  "service.type" (has $values.service.type (list "NodePort" "LoadBalancer")) "service.spec.externalIPs" ($values.service.spec).externalIPs -}}
{{- $open := list -}}
{{- range $path, $isSet := $ways }}{{ if $isSet }}{{ $open = append $open $path }}{{ end }}{{ end -}}
{{- if and $open (include "concordat.hasGroup" .) (not (include "concordat.config" . | fromYaml).api.access_file) -}}
The nodes are published by {{ join " and " $open }}, and require no token.
Everybody who reaches them is an operator, and can read all transactions, decide them, and remove nodes.
Set access.generate=true, or stop publishing the nodes (docs/operating/kubernetes.md).
{{- end -}}
{{- end -}}

{{- define "concordat.checkAccess" -}}
{{- $access := .Values.access -}}
{{- range list "initSecret" "existingSecret" "groupSecret" "operatorTokenSecret" "viewerTokenSecret" -}}
{{- if and $access.generate (get $access .) -}}
{{- fail (printf "access.generate creates all tokens and secrets: remove access.%s, or set access.generate to false" .) -}}
{{- end -}}
{{- end -}}
{{- range list "existingSecret" "groupSecret" -}}
{{- if and $access.initSecret (get $access .) -}}
{{- fail (printf "access.initSecret already has the access file and the cluster secret: remove access.%s" .) -}}
{{- end -}}
{{- end -}}
{{- if and .Values.tls.extraHosts (not (include "concordat.generatesCertificates" .)) -}}
{{- fail "tls.extraHosts applies only to the certificate of access.generate: remove it" -}}
{{- end -}}
{{- range $name, $service := include "concordat.services" . | fromYaml -}}
{{- if not $access.generate -}}
{{- fail (printf "access.services.%s would get no credentials: set access.generate to true" $name) -}}
{{- else if has $name (list "operator" "viewer") -}}
{{- fail (printf "access.services.%s has the name of one of the chart's own callers: choose another name" $name) -}}
{{- end -}}
{{- range concat (include "concordat.nodeHosts" $ | fromYamlArray) ($.Values.tls.extraHosts | default list) -}}
{{- if has . $service.hosts -}}
{{- fail (printf "%s is a host of the nodes, so its certificate would let the service act as a node: give access.services.%s its own host" . $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
