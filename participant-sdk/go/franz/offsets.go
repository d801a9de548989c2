package franz

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	requestTimeout   = 15 * time.Second
	earliest, latest = -2, -1 // the time stamps that stand for the ends of a partition
)

var errNoPartition = errors.New("the broker's answer lacks the partition")

// place names a partition.
type place struct {
	Topic     string
	Partition int32
}

func (p place) String() string { return fmt.Sprintf("%s[%d]", p.Topic, p.Partition) }

type position struct {
	offset     int64
	checkpoint string
}

// lookup is what Kafka says about a partition that is not being read.
type lookup struct {
	place                  place
	needsGroup, needsCount bool
	patience               time.Duration
	group                  position
	offsets                concordat.PartitionRange
	err                    error
}

func (l lookup) run(ctx context.Context, client *kgo.Client, group string) lookup {
	ctx, cancel := context.WithTimeout(ctx, l.patience)
	defer cancel()
	if l.needsGroup {
		var found map[place]position
		found, l.err = committed(ctx, client, group, l.place)
		l.group = found[l.place]
	}
	if l.err == nil && l.needsCount {
		l.offsets.LatestPartitions, l.err = countPartitions(ctx, client, l.place.Topic)
	}
	if l.err == nil {
		l.offsets.First, l.err = l.place.offsetAt(ctx, client, earliest)
	}
	if l.err == nil {
		l.offsets.End, l.err = l.place.offsetAt(ctx, client, latest)
	}
	return l
}

// committed returns the group's position in each of the places. Its offset is negative if the group has none.
func committed(ctx context.Context, client *kgo.Client, group string, places ...place) (map[place]position, error) {
	if len(places) == 0 {
		return nil, nil
	}
	numbers := map[string][]int32{}
	for _, p := range places {
		numbers[p.Topic] = append(numbers[p.Topic], p.Partition)
	}
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	for topic, partitions := range numbers {
		request.Topics = append(request.Topics, kmsg.OffsetFetchRequestTopic{Topic: topic, Partitions: partitions})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	positions, err := map[place]position{}, kerr.ErrorForCode(response.ErrorCode)
	for _, topic := range response.Topics {
		for _, one := range topic.Partitions {
			positions[place{topic.Topic, one.Partition}] = position{one.Offset, *cmp.Or(one.Metadata, new(string))}
			err = cmp.Or(err, kerr.ErrorForCode(one.ErrorCode))
		}
	}
	if len(positions) != len(places) {
		err = cmp.Or(err, errNoPartition)
	}
	return positions, err
}

func (p place) offsetAt(ctx context.Context, client *kgo.Client, timestamp int64) (int64, error) {
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition, wanted.Timestamp = p.Partition, timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}},
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return -1, cmp.Or(err, errNoPartition)
	}
	found := response.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}

func countPartitions(ctx context.Context, client *kgo.Client, topic string) (int, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	response, err := request.RequestWith(ctx, client)
	if err != nil || len(response.Topics) != 1 {
		return 0, cmp.Or(err, errNoPartition)
	}
	return len(response.Topics[0].Partitions), kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

// commit stores each offset with its checkpoint as metadata.
func commit(ctx context.Context, member *kgo.Client, positions map[place]position) (err error) {
	if len(positions) == 0 {
		return nil
	}
	offsets := map[string]map[int32]kgo.EpochOffset{}
	for place, position := range positions {
		if offsets[place.Topic] == nil {
			offsets[place.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[place.Topic][place.Partition] = kgo.EpochOffset{Epoch: -1, Offset: position.offset}
	}
	addCheckpoints := func(request *kmsg.OffsetCommitRequest) error {
		for _, topic := range request.Topics {
			for i, one := range topic.Partitions {
				topic.Partitions[i].Metadata = kmsg.StringPtr(positions[place{topic.Topic, one.Partition}].checkpoint)
			}
		}
		return nil
	}
	done := func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, failure error) {
		if err = failure; err != nil {
			return
		}
		for _, topic := range response.Topics {
			for _, one := range topic.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(one.ErrorCode))
			}
		}
	}
	ctx, cancel := context.WithTimeout(kgo.PreCommitFnContext(ctx, addCheckpoints), requestTimeout)
	defer cancel()
	member.CommitOffsetsSync(ctx, offsets, done)
	return err
}
