{{- if .Values.postgres.enabled }}
{{- $part := dict "root" . "name" "postgres" }}
{{ include "shop.service" (merge (dict "port" 5432) $part) }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "shop.metadata" $part | nindent 2 }}
data: {{- (.Files.Glob "files/databases.sql").AsConfig | nindent 2 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "shop.metadata" $part | nindent 2 }}
spec:
  serviceName: shop-postgres
  # An upgrade then also replaces a pod that never became ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "shop.selector" $part | nindent 6 }}
  template:
    metadata:
      labels: {{- include "shop.selector" $part | nindent 8 }}
      annotations: {{- include "shop.passwordsChecksum" . | nindent 8 }}
    spec:
      {{- include "shop.pod" (dict "root" . "user" 999) | nindent 6 }}
      containers:
        - name: postgres
          {{- include "shop.container" (dict "root" . "image" .Values.postgres.image "resources" .Values.postgres.resources) | nindent 10 }}
          args: [postgres, -c, max_prepared_transactions=300, -c, max_connections=300]
          env:
            # The root of a volume may hold lost+found, and belongs to root.
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            {{- range list "postgres" "orders" "inventory" "shipping" }}
            - name: {{ upper . }}_PASSWORD
              valueFrom:
                secretKeyRef: {name: shop-{{ . }}-database, key: password}
            {{- end }}
          ports:
            - {name: postgres, containerPort: 5432}
          # The image's first, temporary server listens only on its socket.
          startupProbe:
            exec:
              command: [bash, -c, "pg_isready --host 127.0.0.1 && psql --no-psqlrc --set ON_ERROR_STOP=1 --username postgres --file /etc/shop/databases.sql"]
            periodSeconds: 2
            timeoutSeconds: 120
            failureThreshold: 300
          readinessProbe:
            exec:
              command: [pg_isready, --host, 127.0.0.1]
            timeoutSeconds: 10
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql/data}
            - {name: socket, mountPath: /var/run/postgresql}
            - {name: tmp, mountPath: /tmp}
            - {name: setup, mountPath: /etc/shop, readOnly: true}
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        - {name: setup, configMap: {name: shop-postgres}}
  volumeClaimTemplates: {{- include "shop.claim" .Values.postgres | nindent 4 }}
{{- end }}
