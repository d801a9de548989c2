{{- /* Says where the credentials come from: access.generate, access.initSecret, or Secrets that the values name one by one. */}}

{{/* Prints "true" if the chart generates credentials. By default it does, unless the release has no nodes, or its values say where they come
from or that there are none. Every release of an earlier chart has such a value, so its clients are not locked out. */}}
{{- define "concordat.generates" -}}
{{- $access := .Values.access -}}
{{- $named := or $access.initSecret $access.existingSecret $access.groupSecret $access.operatorTokenSecret $access.viewerTokenSecret
  .Values.tls.existingSecret .Values.tls.issuerRef .Values.acceptUnencryptedTraffic -}}
{{- if kindIs "bool" $access.generate }}{{ if $access.generate }}true{{ end }}{{ else if not $named }}{{ include "concordat.hasGroup" . }}{{ end -}}
{{- end -}}

{{/* Prints "true" for the two set-ups that switch all safety options on. */}}
{{- define "concordat.isSafeSetUp" -}}
{{- if or (include "concordat.generates" .) .Values.access.initSecret }}true{{ end -}}
{{- end -}}

{{/* Prints "true" if the chart has its own CA. */}}
{{- define "concordat.generatesCertificates" -}}
{{- if and (include "concordat.generates" .) (not .Values.tls.existingSecret) (not .Values.tls.issuerRef) }}true{{ end -}}
{{- end -}}

{{/* Prints the names of the Secrets in use, under the keys that they have in the value `access`. */}}
{{- define "concordat.access" -}}
{{- $names := deepCopy .Values.access -}}
{{- if include "concordat.generates" . -}}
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

{{/* Prints the services that the nodes admit, and that the values no longer list. */}}
{{- define "concordat.revokedServices" -}}
{{- $access := (include "concordat.storedSecret" (dict "root" . "name" (print (include "concordat.name" .) "-callers")) | fromJson).access | default "" -}}
{{- $revoked := list -}}
{{- range regexFindAll "participant [^ ]+" $access -1 }}{{ $revoked = append $revoked (trimPrefix "participant " .) }}{{ end -}}
{{- range keys (include "concordat.services" . | fromYaml) }}{{ $revoked = without $revoked . }}{{ end -}}
{{- join ", " $revoked -}}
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
Close the release, or stop publishing the nodes (docs/operating/kubernetes-operations.md#close-an-open-release).
{{- end -}}
{{- end -}}

{{- define "concordat.checkAccess" -}}
{{- $access := .Values.access -}}
{{- range list "initSecret" "existingSecret" "groupSecret" "operatorTokenSecret" "viewerTokenSecret" -}}
{{- if and (include "concordat.generates" $) (get $access .) -}}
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
{{- $services := include "concordat.services" . | fromYaml -}}
{{- range $name, $namespace := $access.copyTo -}}
{{- if and $namespace (not (hasKey $services $name)) -}}
{{- fail (printf "access.copyTo.%s names no service: set access.services.%[1]s to its host, or access.copyTo.%[1]s to null" $name) -}}
{{- end -}}
{{- end -}}
{{- range $name, $service := $services -}}
{{- if not (include "concordat.generates" $) -}}
{{- fail (printf "access.services.%s would get no credentials: set access.generate to true, in a running release by the steps of docs/operating/kubernetes-operations.md#close-an-open-release" $name) -}}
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

{{/* Nodes with certificates and without tokens look safe and are not. Nor may an upgrade lock running clients out, or open a closed release
as the side effect of another value. */}}
{{- define "concordat.checkTokens" -}}
{{- $running := include "concordat.running" . | fromYaml -}}
{{- $manual := "(docs/operating/kubernetes-operations.md#close-an-open-release)" -}}
{{- $steps := "upgrade with access.generate=true and access.notYetRequired=true, give every client its token, and upgrade with access.notYetRequired=false" -}}
{{- $hasAccessFile := or (include "concordat.config" . | fromYaml).api.access_file (contains "CONCORDAT_API__ACCESS_FILE" (toJson .Values.extraEnv)) -}}
{{- $isAutomatic := not (kindIs "bool" .Values.access.generate) -}}
{{- if include "concordat.generates" . -}}
{{- $isOpen := and $running.replicas (not $running.accessSecret) (not ($running.settings.api).access_file) -}}
{{- if and $isOpen $hasAccessFile (not (include "concordat.isStopped" .)) -}}
{{- if not $running.tlsSecret -}}
{{- $steps = "upgrade with access.generate=true, access.notYetRequired=true, acceptUnencryptedTraffic=true and tls.phase=accept; then with tls.phase=prefer; give every client its Secret; and upgrade with tls.phase=require, access.notYetRequired=false and acceptUnencryptedTraffic=false. To leave it open, set only acceptUnencryptedTraffic=true" -}}
{{- end -}}
{{- fail (printf "The running nodes require no token, so new tokens would lock their clients out. To close the release, %s %s" $steps $manual) -}}
{{- end -}}
{{- if and $isAutomatic $running (include "concordat.revokedServices" .) (not .Values.access.services) -}}
{{- fail "These values have no access.services, so this upgrade would revoke the tokens of all services. If you have forgotten --reset-then-reuse-values, add it. To revoke the last service, add --set access.generate=true" -}}
{{- end -}}
{{- else if and $isAutomatic $running.generates -}}
{{- fail "With these values the chart would no longer generate credentials, and would delete those of the running release: set access.generate to true to keep them, or to false" -}}
{{- else if and (include "concordat.tlsSecret" .) (not $hasAccessFile) (not .Values.access.notYetRequired) -}}
{{- fail (printf "The nodes have certificates but no tokens, so every pod that reaches them would be an operator. For a new release, set access.generate=true or access.existingSecret. To close a running one, %s. To leave it open, set only access.notYetRequired=true %s" $steps $manual) -}}
{{- end -}}
{{- end -}}
