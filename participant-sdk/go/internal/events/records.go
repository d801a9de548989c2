package events

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// The headers of a retry topic or a dead-letter topic that name the first place of a record.
const retryOrigin, deadOrigin = "kafka_original-", "kafka_dlt-original-"

// Results of concordat_receive().
const (
	New     = "0"
	Unknown = "2"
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

// createdMS returns the argument created_ms of concordat_receive().
func (r Record) createdMS() *int64 {
	if created, err := strconv.ParseInt(r.Headers["outbox-created-at"], 10, 64); err == nil {
		return &created
	}
	if r.IsLogAppendTime {
		return new(int64)
	}
	return nil
}

// ReceiveArguments returns the arguments of concordat_receive(). Version 0.5.0 has changed no bytes of an id.
func (r Record) ReceiveArguments(consumer string) []any {
	var originTopic any
	if validTopic.MatchString(r.origin("topic")) {
		originTopic = r.origin("topic")
	}
	return []any{
		consumer, r.Topic, r.Partition, r.Offset, r.TimeMS(), BytesOf(r.ID()), BytesOf(r.Headers["ce_source"]),
		r.createdMS(), nil, originTopic, r.originNumber("partition", 4), r.originNumber("offset", 8),
		r.originNumber("timestamp", 8), nil, nil,
	}
}

func (r Record) origin(part string) string {
	if value, isSet := r.Headers[retryOrigin+part]; isSet {
		return value
	}
	return r.Headers[deadOrigin+part]
}

// originNumber returns nil unless the header is a big-endian number of this size that is not negative.
func (r Record) originNumber(part string, size int) any {
	value := r.origin(part)
	if len(value) != size || value[0] >= 0x80 {
		return nil
	}
	return int64(binary.BigEndian.Uint64(append(make([]byte, 8-size), value...)))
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
		name := shared.TextOf(shared.Field(header, "Key"))
		keepsFirst := strings.HasPrefix(name, retryOrigin) || strings.HasPrefix(name, deadOrigin)
		if _, isSet := parsed.Headers[name]; !isSet || !keepsFirst {
			parsed.Headers[name] = shared.TextOf(shared.Field(header, "Value"))
		}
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
