{{- if .Values.networkPolicy.enabled }}
{{- $name := include "concordat.name" . }}
{{- if include "concordat.hasGroup" . }}
# Only nodes of the group reach the peer port; nothing there is authenticated.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "concordat.metadata" (dict "root" . "name" $name) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "concordat.selector" . | nindent 6 }}
      app.kubernetes.io/component: coordinator
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "concordat.selector" . | nindent 14 }}
              app.kubernetes.io/component: coordinator
      ports:
        - port: peer
        - port: api
    - ports:
        - port: api
      {{- with .Values.networkPolicy.clients }}
      from:
        - podSelector:
            matchLabels:
              {{- include "concordat.selector" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- with .Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- range include "concordat.relays" . | fromYamlArray }}
{{- if $.Values.networkPolicy.relayClients }}
---
# Reads at the relay's endpoint need no token.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "concordat.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: http
      from: {{- toYaml $.Values.networkPolicy.relayClients | nindent 8 }}
    {{- with $.Values.networkPolicy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
{{- end }}
{{- with .Values.networkPolicy.egress }}
---
# What the pods of the release may call: each other, name servers, and what the values name.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "concordat.metadata" (dict "root" $ "name" (printf "%s-egress" $name)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "concordat.selector" $ | nindent 6 }}
  policyTypes: [Egress]
  egress:
    - to:
        - podSelector:
            matchLabels:
              {{- include "concordat.selector" $ | nindent 14 }}
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    {{- toYaml . | nindent 4 }}
{{- if include "concordat.followsPods" $ }}
---
# Nodes ask the API server of Kubernetes how many of them there shall be. Its address is that of no pod.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "concordat.metadata" (dict "root" $ "name" (printf "%s-kubernetes" $name)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "concordat.selector" $ | nindent 6 }}
      app.kubernetes.io/component: coordinator
  policyTypes: [Egress]
  egress:
    - ports:
        - {port: 443, protocol: TCP}
        - {port: 6443, protocol: TCP}
{{- end }}
{{- end }}
{{- end }}
