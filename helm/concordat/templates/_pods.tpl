{{- /* What the pods of the chart have in common. `pod` is the part of the values that describes one kind of them: the values
themselves for nodes, `relay`, or `jobs`. */}}

{{/* Metadata of a pod: root, pod, component, annotations. The chart's own labels win, for selectors need them. */}}
{{- define "concordat.podMetadata" -}}
{{- $own := set (include "concordat.selector" .root | fromYaml) "app.kubernetes.io/component" .component -}}
labels: {{- toYaml (mergeOverwrite (deepCopy (.root.Values.commonLabels | default dict)) (deepCopy (.pod.podLabels | default dict)) $own) | nindent 2 }}
{{- with mergeOverwrite (deepCopy (.root.Values.commonAnnotations | default dict)) (deepCopy (.pod.podAnnotations | default dict)) (.annotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* Members of a pod's spec but containers and volumes: root, pod, and `usual`, which the template wishes. */}}
{{- define "concordat.podSpec" -}}
{{- $values := .root.Values -}}
{{- $security := dict "runAsNonRoot" true "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if $values.omitUserIds }}{{ $security = omit $security "runAsUser" "runAsGroup" "fsGroup" }}{{ end -}}
{{- $spec := mergeOverwrite (dict "automountServiceAccountToken" false) .usual -}}
{{- $_ := set $spec "securityContext" (mergeOverwrite $security $values.podSecurityContext) -}}
{{- range $name := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "serviceAccountName" -}}
{{- with get $.pod $name | default (get $values $name) }}{{ $_ = set $spec $name . }}{{ end -}}
{{- end -}}
{{- range $name := list "affinity" "topologySpreadConstraints" -}}
{{- with get $.pod $name }}{{ $_ = set $spec $name . }}{{ end -}}
{{- end -}}
{{- toYaml (mergeOverwrite $spec (.pod.podSpec | default dict)) -}}
{{- end -}}

{{/* Members of the container that runs the image: root, pod. */}}
{{- define "concordat.container" -}}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: {{ include "concordat.image" .root }}
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
securityContext: {{- toYaml (mergeOverwrite $security (.root.Values.containerSecurityContext | default dict)) | nindent 2 }}
{{- with .pod.resources }}
resources: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .pod.extraEnvFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* A list of secrets for a pod that calls the nodes: the authority of their certificates, without their key. */}}
{{- define "concordat.authority" -}}
{{- with include "concordat.tlsSecret" . }}
- {name: tls, secret: {{ . }}, path: /etc/concordat/tls, key: ca.crt}
{{- end }}
{{- end -}}

{{/* A volume of a secret, and its mount: name, secret, path, and `key` for only that file. */}}
{{- define "concordat.secretVolume" -}}
- name: {{ .name }}
  secret: {secretName: {{ .secret }}, defaultMode: 0440{{ with .key }}, items: [{key: {{ . }}, path: {{ . }}}]{{ end }}}
{{- end -}}

{{- define "concordat.secretMount" -}}
- name: {{ .name }}
  mountPath: {{ .path }}
  readOnly: true
{{- end -}}

{{/* A pod that runs `concordat` once: root, name, command, `secrets`, a list of {name, secret, path}, and `pod` unless it is `jobs`. */}}
{{- define "concordat.commandPod" -}}
{{- $pod := .pod | default .root.Values.jobs | default dict -}}
{{- /* As process 1 the command ignores SIGTERM. The job of an earlier revision must not go on changing the group. */}}
{{- $usual := dict "restartPolicy" "Never" "terminationGracePeriodSeconds" 1 -}}
{{- include "concordat.podSpec" (dict "root" .root "pod" $pod "usual" $usual) }}
containers:
  - name: {{ .name }}
    {{- include "concordat.container" (dict "root" .root "pod" $pod) | nindent 4 }}
    command: {{- toYaml .command | nindent 6 }}
    {{- with concat (.env | default list) ($pod.extraEnv | default list) }}
    env: {{- toYaml . | nindent 6 }}
    {{- end }}
    {{- if or .secrets $pod.extraVolumeMounts }}
    volumeMounts:
      {{- range .secrets }}
      {{- include "concordat.secretMount" . | nindent 6 }}
      {{- end }}
      {{- with $pod.extraVolumeMounts }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    {{- end }}
  {{- with $pod.extraContainers }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- if or .secrets $pod.extraVolumes }}
volumes:
  {{- range .secrets }}
  {{- include "concordat.secretVolume" . | nindent 2 }}
  {{- end }}
  {{- with $pod.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* A pod that asks the group something: root, name, arguments, pod. Charts before this one had no service for each node. */}}
{{- define "concordat.askingPod" -}}
{{- $scheme := include "concordat.scheme" .root -}}
{{- $port := int .root.Values.ports.api -}}
{{- $command := list "/usr/bin/concordat" "--server" (printf "%s://%s.%s.svc:%d" $scheme (include "concordat.name" .root) .root.Release.Namespace $port) -}}
{{- range $ordinal := untilStep 1 (int (add1 .root.Values.replicas)) 1 -}}
{{- $command = concat $command (list "--server" (printf "%s://%s:%d" $scheme (include "concordat.host" (dict "root" $.root "ordinal" $ordinal)) $port)) -}}
{{- end -}}
{{- $secrets := list -}}
{{- if eq $scheme "https" -}}
{{- $command = concat $command (list "--ca" "/etc/concordat/tls/ca.crt") -}}
{{- $secrets = include "concordat.authority" .root | fromYamlArray -}}
{{- end -}}
{{- with (include "concordat.access" .root | fromYaml).operatorTokenSecret -}}
{{- $command = concat $command (list "--token-file" "/etc/concordat/operator/token") -}}
{{- $secrets = append $secrets (dict "name" "operator" "secret" . "path" "/etc/concordat/operator") -}}
{{- end -}}
{{- include "concordat.commandPod" (dict "root" .root "name" .name "pod" .pod "command" (concat $command .arguments) "secrets" $secrets) -}}
{{- end -}}
