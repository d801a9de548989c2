{{- $parts := include "concordat.relays" . | fromYamlArray }}
{{- if include "concordat.hasGroup" . }}
{{- $parts = prepend $parts (dict "name" (include "concordat.name" .) "component" "coordinator") }}
{{- end }}
{{- range $parts }}
{{- /* A node that is not ready may still vote. A relay that is not ready, e.g. without its broker, must not block a drain. */}}
{{- $budget := dict "values" $.Values.podDisruptionBudget "policy" "IfHealthyBudget" }}
{{- with .relay }}{{ $budget = dict "values" .podDisruptionBudget "policy" "AlwaysAllow" }}{{ end }}
{{- if $limits := include "concordat.budget" $budget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
spec:
  {{- $limits | nindent 2 }}
  selector:
    matchLabels:
      {{- include "concordat.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
{{- end }}
{{- end }}
