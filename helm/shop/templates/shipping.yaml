{{- $part := dict "root" . "name" "shipping" }}
{{- $own := .Values.shipping }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "shop.metadata" $part | nindent 2 }}
spec:
  replicas: {{ $own.replicas }}
  selector:
    matchLabels: {{- include "shop.selector" $part | nindent 6 }}
  template:
    metadata:
      labels: {{- include "shop.selector" $part | nindent 8 }}
      annotations: {{- include "shop.passwordsChecksum" . | nindent 8 }}
    spec:
      {{- include "shop.pod" (dict "root" . "user" 10001) | nindent 6 }}
      {{- if .Values.kafka.enabled }}
      # Not a hook: Helm runs those before the broker exists, or after it has waited for all pods.
      initContainers:
        - name: topic
          {{- include "shop.container" (dict "root" . "image" .Values.kafka.image "resources" .Values.kafka.resources "writes" true) | nindent 10 }}
          command:
            - bash
            - -c
            - >-
              until (exec 3<>/dev/tcp/shop-kafka/9092) &&
              /opt/kafka/bin/kafka-topics.sh --bootstrap-server shop-kafka:9092 --create --if-not-exists --topic outbox.event.order --partitions 6;
              do sleep 2; done
          env:
            - {name: LOG_DIR, value: /tmp}
      {{- end }}
      containers:
        - name: shipping
          {{- include "shop.container" (dict "root" . "resources" $own.resources) | nindent 10 }}
          command: [/usr/bin/shipping-service]
          env:
            {{- include "shop.database" $own | nindent 12 }}
            - {name: SERVICE_KAFKA, value: {{ $own.brokers | quote }}}
            - {name: SERVICE_LISTEN, value: "{{ include "concordat.listen" (dict "root" .Subcharts.concordat "port" 8080) }}"}
          ports:
            - {name: metrics, containerPort: 8080}
