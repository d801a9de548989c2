{{- $parts := include "concordat.relays" . | fromYamlArray }}
{{- if include "concordat.hasGroup" . }}
{{- $parts = prepend $parts (dict "name" (include "concordat.name" .) "component" "coordinator") }}
{{- end }}
{{- range $parts }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "concordat.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
{{- end }}
