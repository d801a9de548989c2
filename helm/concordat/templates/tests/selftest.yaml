{{- /* `helm test` sends a transaction without branches through every node, and then runs `concordat check`. With callers only an operator may
see the whole group. */}}
{{- if not (or (include "concordat.isStopped" .) (include "concordat.lacksOperator" .)) }}
{{- $commands := list (list "selftest") }}
{{- if include "concordat.runsCheck" . }}
{{- $accepted := (.Values.test).accept | default list }}
{{- /* The values ask for a single node, and the notes say what that costs. */}}
{{- if eq (int .Values.replicas) 1 }}{{ $accepted = append $accepted "no-spare-node" }}{{ end }}
{{- /* The CronJob may not have run since the nodes started. Its failures have their own alert. */}}
{{- if include "concordat.backsUp" . }}{{ $accepted = append $accepted "no-backup" }}{{ end }}
{{- $commands = append $commands (ternary (list "check") (list "check" "--accept" (join "," $accepted)) (empty $accepted)) }}
{{- end }}
{{- range $weight, $arguments := $commands }}
{{- $name := first $arguments }}
{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" "helm.sh/hook-weight" (toString $weight) }}
{{- $pod := include "concordat.podMetadata" (dict "root" $ "pod" ($.Values.jobs | default dict) "component" "selftest" "annotations" $hook) | fromYaml }}
---
apiVersion: v1
kind: Pod
metadata: {{- include "concordat.metadata" (dict "root" $ "name" (printf "%s-%s" (include "concordat.name" $) $name) "labels" $pod.labels "annotations" $pod.annotations) | nindent 2 }}
spec:
  {{- include "concordat.askingPod" (dict "root" $ "name" $name "arguments" $arguments) | nindent 2 }}
{{- end }}
{{- end }}
