{{- if include "concordat.followsPods" . }}
{{- $name := include "concordat.name" . }}
# The leader stores its cluster's id in the annotation concordat/cluster-id. While that is set, nodes with empty volumes bootstrap no cluster.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordat.metadata" (dict "root" . "name" (print $name "-cluster")) | nindent 2 }}
---
# Nodes read how many of them there shall be, and keep that record.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name) | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}-cluster]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name) | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "concordat.account" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
