# One of a user's services, for test_released_chart.py. The ConfigMap has its variables.
apiVersion: v1
kind: Pod
metadata:
  name: shop-NAME
  labels: {app: shop-NAME}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: {fsGroup: 10001}
  containers:
    - name: service
      image: EXAMPLES_IMAGE
      command: [/usr/bin/NAME-service]
      envFrom: [{configMapRef: {name: NAME}}]
      readinessProbe:
        httpGet: {path: /readyz, port: 8080, scheme: SCHEME}
        periodSeconds: 1
        timeoutSeconds: 10
      volumeMounts:
        - {name: credentials, mountPath: /etc/concordat}
  volumes:
    - {name: credentials, secret: {secretName: shop-service-NAME, optional: true}}
---
apiVersion: v1
kind: Service
metadata:
  name: shop-NAME
spec:
  selector: {app: shop-NAME}
  ports:
    - port: 8080
