# A user's service with its database, for test_manual_page.py. The ConfigMap has the variables of the page.
apiVersion: v1
kind: Pod
metadata:
  name: inventory
  labels: {app: inventory}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: {runAsUser: 999, fsGroup: 999}
  containers:
    - name: inventory
      image: EXAMPLES_IMAGE
      command: [/usr/bin/inventory-service]
      envFrom: [{configMapRef: {name: inventory}}]
      env:
        - {name: SERVICE_DATABASE, value: "postgresql://postgres:trial@localhost/postgres"}
      readinessProbe:
        httpGet: {path: /readyz, port: 8080, scheme: HTTPS}
        periodSeconds: 1
      volumeMounts:
        - {name: credentials, mountPath: /etc/concordat}
    - name: postgres
      image: postgres:17
      args: [postgres, -c, max_prepared_transactions=200]
      env:
        - {name: POSTGRES_PASSWORD, value: trial}
        - {name: PGDATA, value: /tmp/data}
  volumes:
    - {name: credentials, secret: {secretName: shop-service-inventory}}
---
apiVersion: v1
kind: Service
metadata:
  name: inventory
spec:
  selector: {app: inventory}
  ports:
    - port: 8080
