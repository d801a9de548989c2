// Package franz consumes Kafka topics with franz-go, and applies each record once. It waits while the database is away,
// reads again what the database has lost, and repeats a record until its handler succeeds.
package franz

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Options configures [Consume].
type Options struct {
	// Group is Kafka's consumer group. It is required.
	Group string
	// Topics is required.
	Topics []string
	// Kafka has the brokers, TLS, SASL and time-outs. It names no group, topics or partitions.
	Kafka []kgo.Opt
	// Name is the consumer's name in the inbox. The default is Group.
	Name string
	// StartAtEnd skips the records that a topic has at the consumer's first start. Later partitions are read in full.
	StartAtEnd bool
	// MaxAttempts is how many failures of the handler park a record. Unless it is positive, the partition waits.
	MaxAttempts int
	// Log receives the failures that the consumer retries. The default is slog.Default().
	Log *slog.Logger
	// IDOf returns the id of a record, in place of its header. With an empty id, its position identifies the record.
	IDOf func(*kgo.Record) string
	// BatchRecords is how many waiting records of a partition may share one transaction, up to 10,000. Their handlers
	// then share its locks, settings and hooks. If it fails, each record is tried alone. The default is 1.
	BatchRecords int
}

// Consume handles one record at a time, by default each in a transaction of its own. When the context ends, it finishes
// that transaction, commits the offsets, leaves the group and returns nil. It fails only if the options are invalid.
func Consume[Tx any](
	ctx context.Context, service *concordat.Participants[Tx], options Options,
	handle func(context.Context, Tx, *kgo.Record) error,
) (err error) {
	if options.Group == "" || len(options.Topics) == 0 {
		return errors.New("concordat: a consumer needs Group and Topics")
	}
	if options.BatchRecords < 0 || options.BatchRecords > 10_000 {
		return errors.New("concordat: BatchRecords must be 1 to 10000")
	}
	options.BatchRecords = cmp.Or(options.BatchRecords, 1)
	options.Name = cmp.Or(options.Name, options.Group)
	options.Log = cmp.Or(options.Log, slog.Default()).With("consumer", options.Name)
	c := &consumer[Tx]{
		Options: options, service: service, handle: handle,
		partitions: map[place]*partition[Tx]{}, hadOffset: map[place]bool{},
	}
	if c.reader, err = newReader(options.Kafka); err != nil {
		return err
	}
	defer func() { c.reader.Close() }() // the consumer may replace its reader
	if c.reader.OptValue(kgo.ConsumerGroup) != "" || len(c.reader.GetConsumeTopics()) > 0 {
		return errors.New("concordat: name the group and the topics in Group and Topics, and not in Kafka")
	}
	member, err := kgo.NewClient(append(slices.Clip(options.Kafka),
		kgo.ConsumerGroup(options.Group), kgo.ConsumeTopics(options.Topics...), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(c.assign), kgo.OnPartitionsRevoked(c.revoke), kgo.OnPartitionsLost(c.lose))...)
	if err != nil {
		return err
	}
	defer member.Close() // revokes the partitions, which commits them
	member.PauseFetchTopics(options.Topics...)
	for ctx.Err() == nil {
		c.turn(ctx, member)
		c.maintain(ctx)
		if c.isMemberStale.Swap(false) { // franz-go refuses the offsets of such a topic until it has forgotten it
			member.PurgeTopicsFromClient(options.Topics...)
			member.AddConsumeTopics(options.Topics...)
			member.PauseFetchTopics(options.Topics...)
		}
	}
	return nil
}

func newReader(options []kgo.Opt) (*kgo.Client, error) {
	briefFetches := []kgo.Opt{kgo.FetchMaxWait(500 * time.Millisecond)} // an added partition waits for the next fetch
	return kgo.NewClient(append(slices.Concat(briefFetches, options), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
}
