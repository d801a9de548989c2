{{- range include "concordat.relays" . | fromYamlArray }}
{{- $_ := set . "root" $ }}
{{- $config := include "concordat.relayConfig" . }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
data:
  relay.yaml: |
    {{- $config | nindent 4 }}
---
# For operators: `concordat outbox` asks any instance.
apiVersion: v1
kind: Service
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
spec:
  selector:
    {{- include "concordat.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ .component }}
  ports:
    - name: http
      port: {{ .relay.port }}
      targetPort: http
---
# Instances share the buckets of one database by leases; one that dies is replaced within the lease.
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "concordat.metadata" (dict "root" $ "name" .name) | nindent 2 }}
spec:
  replicas: {{ .relay.replicas }}
  selector:
    matchLabels:
      {{- include "concordat.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ .component }}
  template:
    {{- $checksum := dict "checksum/config" (sha256sum $config) }}
    metadata: {{- include "concordat.podMetadata" (dict "root" $ "pod" .relay "component" .component "annotations" $checksum) | nindent 6 }}
    spec:
      {{- $usual := set (include "concordat.relayPlacement" . | fromYaml) "terminationGracePeriodSeconds" 30 }}
      {{- include "concordat.podSpec" (dict "root" $ "pod" .relay "usual" $usual) | nindent 6 }}
      containers:
        - name: relay
          {{- include "concordat.container" (dict "root" $ "pod" .relay) | nindent 10 }}
          command: ["/usr/bin/concordat-relay", "--config", "/etc/concordat/relay.yaml"]
          {{- with .relay.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - name: http
              containerPort: {{ .relay.port }}
          {{- $scheme := include "concordat.relayScheme" . | upper }}
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - name: config
              mountPath: /etc/concordat/relay.yaml
              subPath: relay.yaml
              readOnly: true
            {{- $secrets := include "concordat.relaySecrets" . | fromYamlArray }}
            {{- range $secrets }}
            {{- include "concordat.secretMount" . | nindent 12 }}
            {{- end }}
            {{- with .relay.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
        {{- with .relay.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ .name }}
        {{- range $secrets }}
        {{- include "concordat.secretVolume" . | nindent 8 }}
        {{- end }}
        {{- with .relay.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
