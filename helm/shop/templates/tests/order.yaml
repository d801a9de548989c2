{{- $group := .Subcharts.concordat }}
{{- if not (include "concordat.isStopped" $group) }}
apiVersion: v1
kind: Pod
metadata:
  {{- include "shop.metadata" (dict "root" . "name" "test-order") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    # Before the group's own test, which does not wait for a shop that is still starting.
    helm.sh/hook-weight: "-1"
spec:
  {{- include "shop.pod" (dict "root" . "user" 10001) | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "shop.container" (dict "root" . "image" .Values.postgres.image "resources" .Values.order.resources) | nindent 6 }}
      command:
        - bash
        - -c
        - |
          {{- .Files.Get "files/test-order.sh" | replace "$" "$$" | trim | nindent 10 }}
      env:
        {{- include "shop.database" .Values.shipping | nindent 8 }}
        - {name: PGCONNECT_TIMEOUT, value: "5"}
        - {name: ORDER, value: "shop-order.{{ .Release.Namespace }}.svc:8080"}
        - {name: INVENTORY, value: "shop-inventory.{{ .Release.Namespace }}.svc:8080"}
        - {name: AUTHORITY, value: /etc/shop/ca.crt}
        - {name: PATIENCE_SECONDS, value: "180"}
      volumeMounts:
        - {name: authority, mountPath: /etc/shop, readOnly: true}
  volumes:
    - name: authority
      secret:
        secretName: {{ include "concordat.tlsSecret" $group }}
        items: [{key: ca.crt, path: ca.crt}]
{{- end }}
