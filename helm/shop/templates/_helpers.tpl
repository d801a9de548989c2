{{- /* What the shop's objects have in common. Their names are fixed, because the values of the relay must name them. */}}

{{/* Labels that select the pods of one part: root, name. */}}
{{- define "shop.selector" -}}
app.kubernetes.io/name: shop
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .name }}
{{- end -}}

{{/* Metadata of the object shop-NAME: root, name. */}}
{{- define "shop.metadata" -}}
name: shop-{{ .name }}
namespace: {{ .root.Release.Namespace | quote }}
labels:
  {{- include "shop.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .root.Release.Service }}
{{- end -}}

{{/* Members of a restricted pod's spec: root, user. */}}
{{- define "shop.pod" -}}
automountServiceAccountToken: false
# Kafka's image would take the variables of a service named kafka for settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not .root.Values.concordat.omitUserIds }}
  runAsUser: {{ .user }}
  runAsGroup: {{ .user }}
  fsGroup: {{ .user }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .root.Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* Members of a restricted container: root, resources, `image` unless it is that of the examples, and `writes` for a writable root. */}}
{{- define "shop.container" -}}
{{- $examples := .root.Values.image -}}
image: {{ .image | default (printf "%s:%s" $examples.repository ($examples.tag | default .root.Chart.AppVersion)) }}
imagePullPolicy: {{ $examples.pullPolicy }}
resources: {{- toYaml .resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: {{ not .writes }}
  capabilities: {drop: [ALL]}
{{- end -}}

{{/* The variables by which a service finds its database, from its values. */}}
{{- define "shop.database" -}}
- name: SERVICE_DATABASE
  value: {{ .database | replace "$" "$$" | quote }}
- name: PGPASSWORD
  valueFrom:
    secretKeyRef: {name: {{ .existingSecret | quote }}, key: password}
{{- end -}}

{{/* A Service: root, name, port. */}}
{{- define "shop.service" -}}
apiVersion: v1
kind: Service
metadata: {{- include "shop.metadata" . | nindent 2 }}
spec:
  selector: {{- include "shop.selector" . | nindent 4 }}
  ports:
    - port: {{ .port }}
{{- end -}}

{{/* The claim of a server, from its values. */}}
{{- define "shop.claim" -}}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with .storageClassName }}
    storageClassName: {{ . }}
    {{- end }}
    resources:
      requests: {storage: {{ .size }}}
{{- end -}}
