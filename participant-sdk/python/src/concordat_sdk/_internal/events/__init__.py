"""The outbox, the inbox, and the part of a consumer that needs no Kafka client."""
