package franz

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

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

// committed returns the group's offset, or -1, and its metadata.
func (p place) committed(ctx context.Context, client *kgo.Client, group string) (int64, string, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: p.Topic, Partitions: []int32{p.Partition}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return -1, "", err
	} else if response.ErrorCode != 0 || len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return -1, "", cmp.Or(kerr.ErrorForCode(response.ErrorCode), errNoPartition)
	}
	found := response.Topics[0].Partitions[0]
	return found.Offset, *cmp.Or(found.Metadata, new(string)), kerr.ErrorForCode(found.ErrorCode)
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
