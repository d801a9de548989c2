{{- if .Values.kafka.enabled }}
{{- $part := dict "root" . "name" "kafka" }}
{{ include "shop.service" (merge (dict "port" 9092) $part) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "shop.metadata" $part | nindent 2 }}
spec:
  serviceName: shop-kafka
  # An upgrade then also replaces a pod that never became ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "shop.selector" $part | nindent 6 }}
  template:
    metadata:
      labels: {{- include "shop.selector" $part | nindent 8 }}
    spec:
      {{- include "shop.pod" (dict "root" . "user" 1000) | nindent 6 }}
      containers:
        - name: kafka
          {{- include "shop.container" (dict "root" . "image" .Values.kafka.image "resources" .Values.kafka.resources "writes" true) | nindent 10 }}
          env:
            - {name: KAFKA_NODE_ID, value: "1"}
            - {name: KAFKA_PROCESS_ROLES, value: "broker,controller"}
            - {name: KAFKA_LISTENERS, value: "PLAINTEXT://:9092,CONTROLLER://localhost:9093"}
            - {name: KAFKA_ADVERTISED_LISTENERS, value: "PLAINTEXT://shop-kafka.{{ .Release.Namespace }}.svc:9092"}
            - {name: KAFKA_CONTROLLER_LISTENER_NAMES, value: CONTROLLER}
            - {name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: "1@localhost:9093"}
            - {name: KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR, value: "1"}
            - {name: KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS, value: "1"}
            - {name: KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS, value: "0"}
            # Kafka refuses a directory that holds lost+found.
            - {name: KAFKA_LOG_DIRS, value: /var/lib/kafka/data/topics}
            - {name: KAFKA_HEAP_OPTS, value: -Xms256m -Xmx512m}
          ports:
            - {name: kafka, containerPort: 9092}
          readinessProbe:
            tcpSocket: {port: kafka}
            periodSeconds: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
  volumeClaimTemplates: {{- include "shop.claim" .Values.kafka | nindent 4 }}
{{- end }}
