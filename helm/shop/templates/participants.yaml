{{- /* The services that take part in transactions. docs/operating/replicas.md explains their settings. */}}
{{- $group := .Subcharts.concordat }}
{{- range $name := list "order" "inventory" }}
{{- $part := dict "root" $ "name" $name }}
{{- $own := get $.Values $name }}
---
{{ include "shop.service" (merge (dict "port" 8080) $part) }}
{{- if not (or $group.Values.tls.existingSecret $own.tlsSecret) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "shop.metadata" $part | nindent 2 }}
spec:
  secretName: {{ include "shop.tlsSecret" $part }}
  issuerRef: {{- toYaml $group.Values.tls.issuerRef | nindent 4 }}
  dnsNames:
    {{- include "concordat.hostsOf" (dict "root" $group "services" (list (print "shop-" $name))) | nindent 4 }}
    - localhost
  usages: [server auth, client auth]
{{- end }}
{{- with include "concordat.budget" (dict "values" $own.podDisruptionBudget "policy" "AlwaysAllow") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "shop.metadata" $part | nindent 2 }}
spec:
  {{- . | nindent 2 }}
  selector:
    matchLabels: {{- include "shop.selector" $part | nindent 6 }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "shop.metadata" $part | nindent 2 }}
spec:
  replicas: {{ $own.replicas }}
  # Prepared branches keep their locks while no replica runs.
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{- include "shop.selector" $part | nindent 6 }}
  template:
    metadata:
      labels: {{- include "shop.selector" $part | nindent 8 }}
      annotations: {{- include "shop.passwordsChecksum" $ | nindent 8 }}
    spec:
      {{- include "shop.pod" (dict "root" $ "user" 10001) | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "shop.selector" $part | nindent 14 }}
      containers:
        - name: {{ $name }}
          {{- include "shop.container" (dict "root" $ "resources" $own.resources) | nindent 10 }}
          command: [/usr/bin/{{ $name }}-service]
          env:
            {{- include "shop.database" $own | nindent 12 }}
            - {name: SERVICE_LISTEN, value: "{{ include "concordat.listen" (dict "root" $group "port" 8080) }}"}
            - {name: SERVICE_ADVERTISE, value: "https://shop-{{ $name }}.{{ $.Release.Namespace }}.svc:8080"}
            - name: SERVICE_COORDINATORS
              value: {{ include "concordat.scheme" $group }}://{{ include "concordat.name" $group }}.{{ $.Release.Namespace }}.svc:{{ $group.Values.ports.api }}
            - {name: SERVICE_CERTIFICATE, value: /etc/shop/tls/tls.crt}
            - {name: SERVICE_KEY, value: /etc/shop/tls/tls.key}
            - {name: SERVICE_CA, value: /etc/shop/tls/ca.crt}
            - {name: SERVICE_TOKEN_FILE, value: /etc/shop/own/token}
            - {name: SERVICE_SECRET_FILE, value: /etc/shop/own/secret}
          ports:
            - {name: https, containerPort: 8080}
          # The service listens only when its database answers, and a restart would not bring that sooner.
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 3
          volumeMounts:
            - {name: tls, mountPath: /etc/shop/tls, readOnly: true}
            - {name: own, mountPath: /etc/shop/own, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: {{ include "shop.tlsSecret" $part }}, defaultMode: 0440}
        - name: own
          secret: {secretName: shop-{{ $name }}, defaultMode: 0440}
{{- end }}
