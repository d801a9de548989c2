package events

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// Record has the fields of the public Record, which converts to it.
type Record struct {
	Topic           string
	Partition       int32
	Offset          int64
	Time            time.Time
	Headers         map[string]string
	IsLogAppendTime bool
}

func (r Record) ID() string { return cmp.Or(r.Headers["id"], r.Headers["ce_id"]) }

func (r Record) TimeMS() int64 { return max(0, r.Time.UnixMilli()) }

// CreatedMS returns the argument created_ms of concordat_seen().
func (r Record) CreatedMS() *int64 {
	if created, err := strconv.ParseInt(r.Headers["outbox-created-at"], 10, 64); err == nil {
		return &created
	}
	if r.IsLogAppendTime {
		return new(int64)
	}
	return nil
}

// RecordOf reads the record of a Kafka client by the names of its fields.
func RecordOf(record any) (Record, error) {
	value := shared.Indirect(reflect.ValueOf(record))
	position := cmp.Or(shared.Field(value, "TopicPartition"), value) // confluent-kafka-go
	topic := shared.Indirect(shared.Field(position, "Topic"))
	partition, offset := shared.Field(position, "Partition"), shared.Field(position, "Offset")
	stamp, hasTime := shared.As[time.Time](cmp.Or(shared.Field(value, "Timestamp"), shared.Field(value, "Time")))
	headers := shared.Field(value, "Headers")
	if topic.Kind() != reflect.String || !partition.CanInt() || !offset.CanInt() || !hasTime ||
		headers.Kind() != reflect.Slice {
		return Record{}, fmt.Errorf("concordat: %T is no Kafka record: pass a concordat.Record", record)
	}
	parsed := Record{topic.String(), int32(partition.Int()), offset.Int(), stamp, map[string]string{}, false}
	parsed.IsLogAppendTime = isLogAppendTime(value)
	for _, header := range headers.Seq2() {
		parsed.Headers[shared.TextOf(shared.Field(header, "Key"))] = shared.TextOf(shared.Field(header, "Value"))
	}
	return parsed, nil
}

// isLogAppendTime is always false for kafka-go and Sarama, whose records do not tell.
func isLogAppendTime(record reflect.Value) bool {
	if attributes, isFranz := shared.As[interface{ TimestampType() int8 }](shared.Field(record, "Attrs")); isFranz {
		return attributes.TimestampType() == 1
	}
	kind, isConfluent := shared.As[fmt.Stringer](shared.Field(record, "TimestampType"))
	return isConfluent && kind.String() == "LogAppendTime"
}
