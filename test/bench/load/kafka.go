// A topic through franz-go: idempotent, acks=all, no compression, no lingering.
package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var always = context.Background()

type kafkaTopic struct{ *kgo.Client }

func openKafka() topic {
	return kafkaTopic{kafkaClient(
		kgo.DefaultProduceTopic(*name),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(int32(*batchBytes)),
		kgo.ProducerLinger(0),
		kgo.MaxBufferedRecords(8_000_000 / *size),
		kgo.UnknownTopicRetries(-1),
	)}
}

func kafkaClient(options ...kgo.Opt) *kgo.Client {
	backoff := kgo.RetryBackoffFn(func(int) time.Duration { return pause })
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(*addresses), kgo.MetadataMinAge(pause), backoff)...))
}

func (t kafkaTopic) create() error {
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: *name, NumPartitions: int32(*partitions), ReplicationFactor: int16(len(nodes()))},
	}
	answer, err := request.RequestWith(always, t)
	if err != nil || answer.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code {
		return err
	}
	return kerr.ErrorForCode(answer.Topics[0].ErrorCode)
}

func (t kafkaTopic) leader() int {
	nodeID, _, err := t.PartitionLeader(*name, 0)
	check(err)
	return int(nodeID) - 1
}

func (t kafkaTopic) send(value []byte) {
	t.Produce(always, kgo.SliceRecord(value), func(_ *kgo.Record, err error) { check(err) })
}

func (t kafkaTopic) flush() { check(t.Flush(always)) }

func (t kafkaTopic) write(value []byte) error {
	return t.ProduceSync(always, kgo.SliceRecord(value)).FirstErr()
}

func (t kafkaTopic) reader() func() int {
	client := kafkaClient(kgo.ConsumeTopics(*name))
	return func() int {
		fetches := client.PollFetches(always)
		check(fetches.Err())
		return fetches.NumRecords()
	}
}
