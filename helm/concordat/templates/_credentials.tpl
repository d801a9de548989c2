{{- /* Generates tokens, secrets and certificates, for access.generate and for the shop's chart.

The templates fill a dictionary `secrets`, which maps the name of each Secret to its `data` and `annotations`. concordat.secrets prints it.
They create random values, so a chart may call each of them only once. */}}

{{/* Prints the decoded keys of a Secret that exists in the cluster, or {}. Takes root and name. */}}
{{- define "concordat.storedSecret" -}}
{{- $data := dict -}}
{{- range $key, $text := (lookup "v1" "Secret" .root.Release.Namespace .name).data }}{{ $_ := set $data $key (b64dec $text) }}{{ end -}}
{{- toJson $data -}}
{{- end -}}

{{/* Prints 64 hexadecimal digits. With a `seed`, they are derived from it and from `purpose`. Otherwise they are those that the Secret `name`
already has under `key`, or random ones. Also takes root. */}}
{{- define "concordat.secretValue" -}}
{{- if .seed -}}
{{- include "concordat.hmac" (dict "key" (sha256sum .seed) "text" .purpose) -}}
{{- else -}}
{{- get (include "concordat.storedSecret" . | fromJson) .key | trim | default (randAlphaNum 43 | sha256sum) -}}
{{- end -}}
{{- end -}}

{{/* Adds the cluster secret, the access file, and the callers' tokens. Takes root, secrets, the `prefix`
of the Secrets' names, an optional seed, and `callers`, which maps each name to its `roles` and the name of its `secret`. */}}
{{- define "concordat.addTokens" -}}
{{- $groupName := print .prefix "-group" -}}
{{- $group := include "concordat.secretValue" (dict "root" .root "seed" .seed "purpose" "group" "name" $groupName "key" "secret") -}}
{{- if not (regexMatch "^[0-9a-f]{64}$" $group) -}}
{{- fail (printf "The Secret %s was changed by hand, so the chart cannot derive the services' secrets from it: restore it, or delete it to get a new one" $groupName) -}}
{{- end -}}
{{- $_ := set .secrets $groupName (dict "data" (dict "secret" $group)) -}}
{{- $lines := "" -}}
{{- range $name, $caller := .callers -}}
{{- $token := include "concordat.secretValue" (dict "root" $.root "seed" $.seed "purpose" (print "token of " $name) "name" $caller.secret "key" "token") -}}
{{- $lines = printf "%stoken %s %s %s\n" $lines $caller.roles $name (sha256sum $token) -}}
{{- $data := dict "token" $token -}}
{{- if contains "participant" $caller.roles -}}
{{- /* `concordat participant secret` derives the same value. */ -}}
{{- $_ = set $data "secret" (include "concordat.hmac" (dict "key" $group "text" $name)) -}}
{{- end -}}
{{- $_ = set $.secrets $caller.secret (dict "data" $data) -}}
{{- end -}}
{{- $_ = set .secrets (print .prefix "-callers") (dict "data" (dict "access" $lines)) -}}
{{- end -}}

{{/* Adds a CA and certificates. Takes root, secrets, prefix, and `hosts`, which maps the name of each Secret to the hosts of its certificate.
A certificate is issued again only if its hosts or the CA have changed.

If the nodes have a certificate and the CA's key is gone, as in shops up to 0.6.0, the existing certificates stay and none is issued,
because running pods would not trust a new CA. */}}
{{- define "concordat.addCertificates" -}}
{{- $days := 3650 -}}
{{- $namespace := .root.Release.Namespace -}}
{{- $caName := print .prefix "-ca" -}}
{{- $ca := "" -}}
{{- with (lookup "v1" "Secret" $namespace $caName).data -}}
{{- $ca = buildCustomCert (get . "ca.crt") (get . "ca.key") -}}
{{- else -}}
{{- if not (lookup "v1" "Secret" $namespace (print .prefix "-certificates")) }}{{ $ca = genCA (print .prefix " CA") $days }}{{ end -}}
{{- end -}}
{{- if $ca }}{{ $_ := set .secrets $caName (dict "data" (dict "ca.crt" $ca.Cert "ca.key" $ca.Key)) }}{{ end -}}
{{- range $name, $hosts := .hosts -}}
{{- $data := pick (include "concordat.storedSecret" (dict "root" $.root "name" $name) | fromJson) "ca.crt" "tls.crt" "tls.key" -}}
{{- /* Helm cannot read a certificate, so an annotation lists its hosts. */ -}}
{{- $issuedFor := dig "metadata" "annotations" "concordat/hosts" "" (lookup "v1" "Secret" $namespace $name) -}}
{{- if and $ca (or (ne $issuedFor (join "," $hosts)) (ne (get $data "ca.crt") $ca.Cert)) -}}
{{- $addresses := list -}}
{{- $names := list "localhost" -}}
{{- range $hosts }}{{ if regexMatch "^[0-9.]+$" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $names = append $names . }}{{ end }}{{ end -}}
{{- $certificate := genSignedCert (trunc 64 $name) $addresses $names $days $ca -}}
{{- $data = dict "ca.crt" $ca.Cert "tls.crt" $certificate.Cert "tls.key" $certificate.Key -}}
{{- $issuedFor = join "," $hosts -}}
{{- end -}}
{{- if $data }}{{ $_ := merge $.secrets (dict $name (dict "data" $data "annotations" (dict "concordat/hosts" $issuedFor))) }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* Prints the Secrets. Takes root, secrets, and optional annotations and a namespace for all of them. */}}
{{- define "concordat.secrets" -}}
{{- range $name, $secret := .secrets }}
{{- $annotations := merge dict ($secret.annotations | default dict) ($.annotations | default dict) }}
---
apiVersion: v1
kind: Secret
metadata: {{- include "concordat.metadata" (dict "root" $.root "name" $name "namespace" $.namespace "labels" $secret.labels "annotations" $annotations) | nindent 2 }}
data:
  {{- range $key, $text := $secret.data }}
  {{ $key }}: {{ b64enc $text | quote }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* HMAC-SHA256 (RFC 2104), which Helm lacks: text, and a key of 64 hexadecimal digits, which fill one block. Helm has no XOR either,
so two tables give each digit XOR 0x36 and XOR 0x5c. Decoding a URL is its only way from digits to bytes. */}}
{{- define "concordat.hmac" -}}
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

{{/* Prints what access.generate creates, for Helm and for `concordat access secrets`:
- hosts: the hosts of each Secret's certificate, if the chart has its own CA
- callers: the `roles` and the `secret` of each caller, if the release has nodes
- tokens: the Secrets with a relay's token
- copies: the other namespace of a service's Secret */}}
{{- define "concordat.credentials" -}}
{{- $prefix := include "concordat.name" . -}}
{{- $hosts := dict (print $prefix "-certificates") (concat (include "concordat.nodeHosts" . | fromYamlArray) (.Values.tls.extraHosts | default list)) -}}
{{- $callers := dict -}}
{{- $plan := dict "prefix" $prefix "namespace" .Release.Namespace "tokens" list "copies" dict -}}
{{- range list "operator" "viewer" }}{{ $_ := set $callers . (dict "roles" . "secret" (print $prefix "-" .)) }}{{ end -}}
{{- range $name, $service := include "concordat.services" . | fromYaml -}}
{{- $_ := set $hosts .secret .hosts -}}
{{- $_ = set $callers $name (omit . "hosts") -}}
{{- $namespace := get ($.Values.access.copyTo | default dict) $name -}}
{{- if and $namespace (ne $namespace $.Release.Namespace) }}{{ $_ = set $plan.copies .secret $namespace }}{{ end -}}
{{- end -}}
{{- range include "concordat.relays" . | fromYamlArray -}}
{{- if .hasGeneratedToken }}{{ $_ := set $plan "tokens" (append $plan.tokens .relay.tokenSecret) }}{{ end -}}
{{- if and .relay.tls (not .relay.tlsSecret) -}}
{{- $_ := set $hosts (print .name "-certificates") (include "concordat.hostsOf" (dict "root" $ "services" (list .name)) | fromYamlArray) -}}
{{- end -}}
{{- end -}}
{{- if include "concordat.generatesCertificates" . }}{{ $_ := set $plan "hosts" $hosts }}{{ end -}}
{{- if include "concordat.hasGroup" . }}{{ $_ := set $plan "callers" $callers }}{{ end -}}
{{- toYaml $plan -}}
{{- end -}}

{{/* Prints "true" if Helm sees a cluster, unlike in `helm template` and Argo CD. With one, even an empty list is an object. */}}
{{- define "concordat.seesCluster" -}}
{{- if lookup "v1" "Secret" .Release.Namespace "" }}true{{ end -}}
{{- end -}}
