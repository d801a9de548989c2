{{- $name := include "concordat.ownAccount" . }}
{{- if and (include "concordat.hasGroup" .) (eq (include "concordat.account" .) $name) }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
