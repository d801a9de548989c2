# Participants that a group calls, and those who order; see shop.py.
apiVersion: v1
kind: Pod
metadata:
  name: customers
  labels: {app: customers}
spec:
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, runAsUser: 10001, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: customers
      image: PYTHON_IMAGE
      command: [python3, /program/shop.py, serve]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: "4", memory: 1Gi}}
      readinessProbe:
        httpGet: {path: /, port: 9000}
        periodSeconds: 1
        timeoutSeconds: 10
      volumeMounts:
        - {name: program, mountPath: /program}
        - {name: certificates, mountPath: /certificates}
  volumes:
    - {name: program, configMap: {name: customers}}
    - {name: certificates, secret: {secretName: shop-certificates, optional: true, items: [{key: ca.crt, path: ca.crt}]}}
---
apiVersion: v1
kind: Service
metadata:
  name: customers
spec:
  selector: {app: customers}
  ports:
    - {name: orders, port: 9001}
    - {name: stock, port: 9002}
