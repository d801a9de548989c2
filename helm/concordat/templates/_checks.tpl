{{- /* Values that contradict each other: one sentence each, which names the value to change. */}}
{{- define "concordat.checks" -}}
{{- if include "concordat.isImageBefore" (dict "root" . "version" "0.9.0") -}}
{{- fail (printf "image.tag is %q, but this chart needs an image of 0.9.0 or later: set image.tag to %q" .Values.image.tag .Chart.AppVersion) -}}
{{- end -}}
{{- include "concordat.checkAccess" . -}}
{{- include "concordat.checkRelays" . -}}
{{- if include "concordat.hasGroup" . }}{{ include "concordat.checkGroup" . }}{{ else }}{{ include "concordat.checkWithoutGroup" . }}{{ end -}}
{{- end -}}

{{- define "concordat.checkGroup" -}}
{{- include "concordat.checkTokens" . -}}
{{- include "concordat.checkTls" . -}}
{{- include "concordat.checkWaysIn" . -}}
{{- if eq (int .Values.ports.api) (int .Values.ports.peer) -}}
{{- fail "ports.peer is the port of the API: choose another one" -}}
{{- end -}}
{{- include "concordat.checkBackup" . -}}
{{- if and .Values.access.initSecret (include "concordat.runsCheck" .) (include "concordat.lacksOperator" .) -}}
{{- fail "`helm test` needs an operator's token: name a Secret with the folder `operator` in access.operatorTokenSecret, or set test.check to false" -}}
{{- end -}}
{{- include "concordat.checkRestore" . -}}
{{- if and .Values.resize.enabled (include "concordat.lacksOperator" .) (include "concordat.usesJobs" .) (include "concordat.changesMembers" .) -}}
{{- fail (printf "This upgrade changes the members of the group to %d, and nodes take that only from an operator: name the secret of an operator's token in access.operatorTokenSecret" (int .Values.replicas)) -}}
{{- end -}}
{{- $running := include "concordat.running" . | fromYaml -}}
{{- if not (include "concordat.isStopped" .) -}}
{{- if and $running.ready (gt (int $running.replicas) 1) }}{{ include "concordat.checkPhase" . }}{{ end -}}
{{- if and $running.replicas $running.tlsSecret (include "concordat.generatesCertificates" .) (ne $running.tlsSecret (include "concordat.tlsSecret" .)) -}}
{{- fail (printf "The running nodes would not trust the new CA of access.generate: set tls.existingSecret to %q, or upgrade with replicas set to 0 first" $running.tlsSecret) -}}
{{- end -}}
{{- include "concordat.checkReadiness" . -}}
{{- if and (not $running.replicas) (le (mul 2 (int .Values.replicas)) (int $running.members)) -}}
{{- fail (printf "The group paused with %d members, and %d would be no majority: set replicas to %[1]d, and lower it in the next upgrade" (int $running.members) (int .Values.replicas)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "concordat.checkWithoutGroup" -}}
{{- $values := .Values -}}
{{- range $path, $isSet := dict "backup.enabled" ($values.backup).enabled "restore.file" ($values.restore).file "ingress.enabled" $values.ingress.enabled "httpRoute.enabled" ($values.httpRoute).enabled -}}
{{- if $isSet }}{{ fail (printf "%s needs a group: remove it, or set group.enabled to true" $path) }}{{ end -}}
{{- end -}}
{{- if not (include "concordat.relays" . | fromYamlArray) -}}
{{- fail "group.enabled is false, and no relay is enabled: set relay.enabled to true, or add an entry to relays" -}}
{{- end -}}
{{- if (include "concordat.running" . | fromYaml).replicas -}}
{{- fail "group.enabled is false, and this upgrade would delete a running group: if you mean that, upgrade with replicas set to 0 first" -}}
{{- end -}}
{{- end -}}

{{- define "concordat.checkRelays" -}}
{{- $databases := dict -}}
{{- range include "concordat.relays" . | fromYamlArray -}}
{{- $config := .relay.config | default dict -}}
{{- if and .relay.tls (not (include "concordat.tlsSecret" $)) -}}
{{- fail (printf "%s.tls is true, and there are no certificates: name them in tls.existingSecret or tls.issuerRef" .path) -}}
{{- end -}}
{{- $path := .path -}}
{{- range include "concordat.relaySecrets" (set . "root" $) | fromYamlArray -}}
{{- if and (include "concordat.hasGroup" $) (has .secret (list (include "concordat.tlsSecret" $) $.Values.access.initSecret)) -}}
{{- $value := get (dict "tls" "tlsSecret" "relay-token" "tokenSecret" "secrets" "existingSecret") .name -}}
{{- fail (printf "%s would get the nodes' key from the Secret %s, and could act as a node: set %[1]s.%[3]s to a Secret of its own" $path .secret $value) -}}
{{- end -}}
{{- end -}}
{{- if and (eq (toString ($config.http).admin) "true") (not .relay.tokenSecret) (not ($config.http).token_file) -}}
{{- /* The environment may name the token, and a relay of 0.9.0 starts without one. */ -}}
{{- if not (or .relay.extraEnvFrom (contains "CONCORDAT_RELAY_HTTP__TOKEN_FILE" (toJson .relay.extraEnv)) (include "concordat.isImageBefore" (dict "root" $ "version" "0.10.0"))) -}}
{{- fail (printf "%s.config.http.admin would let every pod change the outbox: name a Secret with a token in %[1]s.tokenSecret" .path) -}}
{{- end -}}
{{- end -}}
{{- /* Kubernetes would shorten the names of the pods, by which alerts tell relays apart. */ -}}
{{- if gt (len .name) 46 -}}
{{- fail (printf "%s has more than 46 characters: shorten the key of %s, or set fullnameOverride" .name .path) -}}
{{- end -}}
{{- if not (or .relay.extraEnv .relay.extraEnvFrom) -}}
{{- if not ($config.kafka).bootstrap_servers -}}
{{- fail (printf "%s has no broker: set %[1]s.config.kafka.bootstrap_servers" .path) -}}
{{- end -}}
{{- $database := list ($config.database).conninfo ($config.database).schema | toJson -}}
{{- if and (ne .path "relay") (not ($config.database).conninfo) -}}
{{- fail (printf "%s has no database: set %[1]s.config.database.conninfo" .path) -}}
{{- else if hasKey $databases $database -}}
{{- fail (printf "%s and %s read the same outbox: set %[2]s.config.database.conninfo to another database" (get $databases $database) .path) -}}
{{- end -}}
{{- $_ := set $databases $database .path -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "concordat.checkBackup" -}}
{{- if include "concordat.backsUp" . -}}
{{- if not (and .Values.backup.schedule .Values.backup.keep .Values.backup.image) -}}
{{- fail "backup.schedule, backup.keep or backup.image is empty: set it, or upgrade with --reset-then-reuse-values to get the defaults" -}}
{{- else if include "concordat.lacksOperator" . -}}
{{- fail "backup.enabled is true, and only an operator may save the group's state: name the secret of an operator's token in access.operatorTokenSecret" -}}
{{- else if and .Values.backup.existingClaim .Values.backup.storageClassName -}}
{{- fail "backup.existingClaim already has its storage class: remove backup.storageClassName" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* restore.file needs a release without volumes, and nodes start only after its job has succeeded. If the other nodes have volumes, they have
run since, and a rollback has brought the job back. */}}
{{- define "concordat.checkRestore" -}}
{{- $job := (include "concordat.running" . | fromYaml).restoreJob -}}
{{- $claims := list -}}
{{- if or $job (.Values.restore).file -}}
{{- range $ordinal := untilStep (ternary 2 1 (not (not $job))) 6 1 -}}
{{- $name := printf "data-%s-%d" (include "concordat.name" $) $ordinal -}}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $name }}{{ $claims = append $claims $name }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if (.Values.restore).file -}}
{{- if $claims -}}
{{- fail (printf "restore.file is set, and the group still has volumes (%s): remove restore.file. The chart's recover.sh restores such a group, and keeps the old logs (docs/operating/kubernetes-operations.md)" (join " " $claims)) -}}
{{- end -}}
{{- else if and $job (not $claims) -}}
{{- with lookup "batch/v1" "Job" .Release.Namespace $job -}}
{{- if not (.status).succeeded -}}
{{- fail (printf "The job %s has not restored the group, so nodes could start empty: wait for it, correct restore.file, or delete the job to start without a restore" $job) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Kubernetes replaces pods from the highest ordinal down, and stops a ready one even if a lower one is down. Repairs are not held up: a
group without a majority has nothing to lose, and a broken pod with the highest ordinal is replaced first. */}}
{{- define "concordat.checkReadiness" -}}
{{- $running := include "concordat.running" . | fromYaml -}}
{{- $replicas := int $running.replicas -}}
{{- $isWeak := and (lt (int $running.ready) $replicas) (gt (mul 2 (int $running.ready)) $replicas) -}}
{{- if and $isWeak (ne (toString .Values.updateStrategy.type) "OnDelete") (ne $running.checksum (include "concordat.podsChecksum" .)) -}}
{{- $down := "" -}}
{{- range $ordinal := untilStep 1 (int (add1 $replicas)) 1 -}}
{{- $name := printf "%s-%d" (include "concordat.name" $) $ordinal -}}
{{- $isReady := false -}}
{{- range (((lookup "v1" "Pod" $.Release.Namespace $name).status).conditions | default list) -}}
{{- if and (eq .type "Ready") (eq .status "True") }}{{ $isReady = true }}{{ end -}}
{{- end -}}
{{- if not $isReady -}}
{{- $down = $down | default $name -}}
{{- else if $down -}}
{{- fail (printf "Pod %s is not ready, and this upgrade would stop another one: wait until it is ready. If the upgrade repairs it, set updateStrategy.type to \"OnDelete\" and delete that pod (docs/operating/kubernetes-operations.md)" $down) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "concordat.checkTls" -}}
{{- $phase := .Values.tls.phase | default "" -}}
{{- if not (include "concordat.tlsSecret" .) -}}
{{- if not .Values.acceptUnencryptedTraffic -}}
{{- fail "The nodes have no certificates, so their traffic would not be encrypted: set access.generate to true, name a Secret in access.initSecret or tls.existingSecret, or set acceptUnencryptedTraffic to true in a trusted network" -}}
{{- else if $phase -}}
{{- fail (printf "tls.phase is %q, and there are no certificates: name them in tls.existingSecret or tls.issuerRef" $phase) -}}
{{- end -}}
{{- else if and (eq $phase "require") (.Values.config.tls).accept_plain -}}
{{- fail "tls.phase is \"require\", and config.tls.accept_plain is true: remove config.tls.accept_plain" -}}
{{- else if and (include "concordat.acceptsPlain" .) (not .Values.acceptUnencryptedTraffic) -}}
{{- fail "Nodes would take unencrypted connections, too: set acceptUnencryptedTraffic to true until tls.phase is \"require\"" -}}
{{- end -}}
{{- end -}}

{{- define "concordat.checkWaysIn" -}}
{{- if and .Values.ingress.enabled .Values.ingress.tlsSecret (not .Values.ingress.host) -}}
{{- fail "ingress.tlsSecret needs the host of its certificate: set ingress.host" -}}
{{- end -}}
{{- $route := .Values.httpRoute | default dict -}}
{{- if and $route.enabled (not $route.parentRefs) -}}
{{- fail "httpRoute.enabled is true, and httpRoute.parentRefs names no gateway" -}}
{{- end -}}
{{- end -}}

{{/* While pods are replaced one by one, old nodes and new ones must take each other's requests. A step back is never held up. */}}
{{- define "concordat.checkPhase" -}}
{{- $running := include "concordat.running" . | fromYaml -}}
{{- $old := $running.settings -}}
{{- $new := include "concordat.config" . | fromYaml -}}
{{- $refused := list -}}
{{- $calls := list -}}
{{- range $pair := list (list $old $new) (list $new $old) -}}
{{- $caller := first (((index $pair 0).node).members | default (list dict)) -}}
{{- $called := (index $pair 1).tls | default dict -}}
{{- $calls = append $calls (hasPrefix "https:" ($caller.api_url | default "")) -}}
{{- if last $calls -}}
{{- if not $called.certificate_file }}{{ $refused = append $refused "https" }}{{ end -}}
{{- else if and $called.certificate_file (not $called.accept_plain) -}}
{{- $refused = append $refused "http" -}}
{{- end -}}
{{- end -}}
{{- if $refused -}}
{{- $isNext := or (not ($old.tls).certificate_file) (and (not ($new.tls).certificate_file) ($old.tls).accept_plain) -}}
{{- fail (printf "Old and new nodes would refuse each other's requests during this upgrade: set tls.phase to %q for it (docs/operating/kubernetes-operations.md)" (ternary "accept" "prefer" (not (not $isNext)))) -}}
{{- end -}}
{{- $isStep := or (and (last $calls) (not (first $calls))) (and ($old.tls).accept_plain ($new.tls).certificate_file (not ($new.tls).accept_plain)) -}}
{{- if and $isStep (lt (int $running.updated) (int $running.replicas)) -}}
{{- fail "Some pods are still those of the upgrade before: change tls.phase when `kubectl rollout status` says that it is complete" -}}
{{- end -}}
{{- end -}}
