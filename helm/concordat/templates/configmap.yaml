{{- if include "concordat.hasGroup" . }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordat.metadata" (dict "root" . "name" (include "concordat.name" .)) | nindent 2 }}
data:
  concordatd.yaml: |
    {{- include "concordat.config" . | nindent 4 }}
{{- end }}
