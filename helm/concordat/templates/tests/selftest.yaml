{{- /* `helm test`: a transaction without branches through every node. With callers only an operator may see the whole group. */}}
{{- if and (not (include "concordat.isStopped" .)) (or (not .Values.access.existingSecret) .Values.access.operatorTokenSecret) }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{- $pod := include "concordat.podMetadata" (dict "root" . "pod" (.Values.jobs | default dict) "component" "selftest" "annotations" $hook) | fromYaml }}
apiVersion: v1
kind: Pod
metadata: {{- include "concordat.metadata" (dict "root" . "name" (printf "%s-selftest" (include "concordat.name" .)) "labels" $pod.labels "annotations" $pod.annotations) | nindent 2 }}
spec:
  {{- include "concordat.askingPod" (dict "root" . "name" "selftest" "arguments" (list "selftest")) | nindent 2 }}
{{- end }}
