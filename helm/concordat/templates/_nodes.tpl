{{- /* Parts of the StatefulSet. */}}

{{/* "true" unless the release has only relays. Values that an upgrade reuses may lack `group`. */}}
{{- define "concordat.hasGroup" -}}
{{- if dig "enabled" true (.Values.group | default dict) }}true{{ end -}}
{{- end -}}

{{/* How many nodes run. None runs during a restore, because empty volumes would found a new group. */}}
{{- define "concordat.pods" -}}
{{- if or (.Values.restore).file (not (include "concordat.hasGroup" .)) }}0{{ else }}{{ int .Values.replicas }}{{ end -}}
{{- end -}}

{{/* "true" when no node runs. */}}
{{- define "concordat.isStopped" -}}
{{- if eq (include "concordat.pods" .) "0" }}true{{ end -}}
{{- end -}}

{{/* "true" when nodes ask Kubernetes how many of them there shall be. */}}
{{- define "concordat.followsPods" -}}
{{- if and (include "concordat.hasGroup" .) (eq (.Values.resize.by | default "nodes") "nodes") }}true{{ end -}}
{{- end -}}

{{/* How many nodes have an address. Those that follow the pods know all that there may be, so another number changes no setting and
restarts no pod. */}}
{{- define "concordat.addresses" -}}
{{- if include "concordat.followsPods" . }}5{{ else }}{{ max 1 (int .Values.replicas) }}{{ end -}}
{{- end -}}

{{/* The account that the chart makes for the nodes. */}}
{{- define "concordat.ownAccount" -}}
{{ include "concordat.name" . }}-node
{{- end -}}

{{/* The account of the nodes' pods. A release that runs as `default` keeps it: its old pods need their right during the upgrade, and the
account may have the secrets that pull the image. */}}
{{- define "concordat.account" -}}
{{- $given := .Values.serviceAccountName -}}
{{- $isKept := eq (toString (include "concordat.running" . | fromYaml).account) "default" -}}
{{- if $given }}{{ $given }}{{ else if or $isKept (not (include "concordat.followsPods" .)) }}default{{ else }}{{ include "concordat.ownAccount" . }}{{ end -}}
{{- end -}}

{{/* What a node needs to ask Kubernetes, for its own account. */}}
{{- define "concordat.kubernetesVolume" -}}
- name: kubernetes
  projected:
    defaultMode: 0440
    sources:
      - serviceAccountToken: {path: token, expirationSeconds: 3600}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end -}}

{{/* Secrets that a node reads. */}}
{{- define "concordat.nodeSecrets" -}}
{{- with include "concordat.tlsSecret" . }}
- {name: tls, secret: {{ . }}, path: /etc/concordat/tls}
{{- end }}
{{- with (include "concordat.access" . | fromYaml).existingSecret }}
- {name: access, secret: {{ . }}, path: /etc/concordat/access}
{{- end }}
{{- with (include "concordat.access" . | fromYaml).groupSecret }}
- {name: group-secret, secret: {{ . }}, path: /etc/concordat/group}
{{- end }}
{{- end -}}

{{/* What the nodes and the next upgrade must know of this one (see concordat.running). */}}
{{- define "concordat.setAnnotations" -}}
checksum/pods: {{ include "concordat.podsChecksum" . | quote }}
{{- if include "concordat.followsPods" . }}
concordat/cluster-record: {{ include "concordat.name" . }}-cluster
{{- end }}
{{- if include "concordat.generates" . }}
{{- /* Argo CD compares no hooks, so without this it would not notice that a service was added or removed. */}}
checksum/credentials: {{ include "concordat.credentials" . | sha256sum | quote }}
{{- end }}
{{- /* Argo CD shows no notes. */}}
{{- with include "concordat.openWarning" . }}
concordat/warning: {{ replace "\n" " " . | quote }}
{{- end }}
{{- $running := include "concordat.running" . | fromYaml }}
{{- if (.Values.restore).file }}
concordat/restore-job: {{ include "concordat.restoreJob" . }}
concordat/members: "1"
{{- else if and (include "concordat.isStopped" .) $running.members }}
concordat/members: {{ int $running.members | quote }}
{{- end }}
{{- end -}}

{{/* Where nodes run unless the values say so: one for each machine and each zone, where that is possible. */}}
{{- define "concordat.nodePlacement" -}}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm:
          topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels:
              {{- include "concordat.selector" . | nindent 14 }}
              app.kubernetes.io/component: coordinator
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels:
        {{- include "concordat.selector" . | nindent 8 }}
        app.kubernetes.io/component: coordinator
{{- end -}}

{{/* Ports of a service that the other nodes use. */}}
{{- define "concordat.nodePorts" -}}
- name: peer
  port: {{ .Values.ports.peer }}
  targetPort: peer
- name: api
  port: {{ .Values.ports.api }}
  targetPort: api
{{- end -}}
