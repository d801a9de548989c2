{{- if include "concordat.hasGroup" . }}
{{- $name := include "concordat.name" . }}
# The StatefulSet needs one. Nodes do not use its names: name servers would tell for half a minute that a pod is not there,
# or where the one before it was.
apiVersion: v1
kind: Service
metadata: {{- include "concordat.metadata" (dict "root" . "name" (printf "%s-peers" $name)) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "concordat.selector" . | nindent 4 }}
    app.kubernetes.io/component: coordinator
  ports: {{- include "concordat.nodePorts" . | nindent 4 }}
{{- range $ordinal := untilStep 1 (int (add1 (include "concordat.addresses" . | int))) 1 }}
---
# One node, for the others: an address that is there before its pod and outlives it, ready or not.
apiVersion: v1
kind: Service
metadata: {{- include "concordat.metadata" (dict "root" $ "name" (printf "%s-%d" $name $ordinal)) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector:
    {{- include "concordat.selector" $ | nindent 4 }}
    app.kubernetes.io/component: coordinator
    apps.kubernetes.io/pod-index: {{ $ordinal | quote }}
  ports: {{- include "concordat.nodePorts" $ | nindent 4 }}
{{- end }}
---
# For clients: any node takes any request.
apiVersion: v1
kind: Service
{{- $component := dict "app.kubernetes.io/component" "coordinator" }}
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name "labels" $component "annotations" .Values.service.annotations) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.spec }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "concordat.selector" . | nindent 4 }}
    app.kubernetes.io/component: coordinator
  ports:
    - name: api
      port: {{ .Values.ports.api }}
      targetPort: api
{{- end }}
