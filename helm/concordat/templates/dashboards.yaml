{{- /* Each file of dashboards/ lists its panels; everything else that Grafana wants is the same for all. */}}
{{- if .Values.metrics.dashboards.enabled }}
{{- range $path, $_ := .Files.Glob "dashboards/*.yaml" }}
{{- $name := base $path | trimSuffix ".yaml" }}
{{- if or (eq $name "relay") (include "concordat.hasGroup" $) }}
{{- $board := $.Files.Get $path | fromYaml }}
{{- $source := dict "type" "prometheus" "uid" "${source}" }}
{{- $panels := list }}
{{- range $index, $panel := $board.panels }}
{{- $targets := list }}
{{- range $legend, $query := $panel.queries }}
{{- $targets = append $targets (dict "refId" (index (list "A" "B" "C" "D") (len $targets)) "expr" $query "legendFormat" $legend "datasource" $source) }}
{{- end }}
{{- $place := dict "h" 8 "w" 12 "x" (mul 12 (mod $index 2)) "y" (mul 8 (div $index 2)) }}
{{- $defaults := dict "unit" ($panel.unit | default "short") "min" 0 }}
{{- $panels = append $panels (dict "id" (add1 $index) "type" "timeseries" "title" $panel.title "description" ($panel.description | default "") "datasource" $source "gridPos" $place "fieldConfig" (dict "defaults" $defaults "overrides" list) "targets" $targets) }}
{{- end }}
{{- $variables := list (dict "name" "source" "type" "datasource" "query" "prometheus") }}
{{- range $variable := list "namespace" "instance" }}
{{- $variables = append $variables (dict "name" $variable "type" "query" "datasource" $source "query" (printf "label_values(%s, %s)" $board.about $variable) "includeAll" true "allValue" ".*" "multi" true "refresh" 2) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordat.metadata" (dict "root" $ "name" (printf "%s-dashboard-%s" (include "concordat.name" $) $name) "labels" $.Values.metrics.dashboards.labels) | nindent 2 }}
data:
  concordat-{{ $name }}.json: |
    {{- dict "uid" (printf "concordat-%s" $name) "title" $board.title "tags" (list "concordat") "schemaVersion" 39 "refresh" "30s" "time" (dict "from" "now-1h" "to" "now") "templating" (dict "list" $variables) "panels" $panels | toPrettyJson | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
