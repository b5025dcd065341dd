// A stream of JetStream on files, through its own client, which talks to the stream's leader as Kafka's clients do.
package main

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

type natsStream struct{ jetstream.JetStream }

func openNats() topic { return &natsStream{connect(0)} }

func connect(first int) jetstream.JetStream {
	urls := strings.Split(*addresses, ",")[first] + "," + *addresses
	return must(jetstream.New(
		must(nats.Connect(urls, nats.DontRandomize(), nats.ReconnectWait(pause))),
		jetstream.WithPublishAsyncMaxPending(min(1000, 8_000_000 / *size)),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, _ *nats.Msg, err error) { check(err) }),
	))
}

func (s *natsStream) create() error {
	// A cluster without a leader does not answer.
	soon, cancel := context.WithTimeout(always, 500*time.Millisecond)
	defer cancel()
	_, err := s.CreateStream(soon, jetstream.StreamConfig{Name: *name, Replicas: len(nodes())})
	if err == nil {
		s.JetStream = connect(s.leader())
	}
	return err
}

func (s *natsStream) leader() (at int) {
	if len(nodes()) > 1 {
		retry(func() (err error) {
			at, err = strconv.Atoi(must(s.Stream(always, *name)).CachedInfo().Cluster.Leader)
			return err
		})
	}
	return at
}

func (s *natsStream) send(value []byte) {
	must(s.PublishAsync(*name, value, jetstream.WithStallWait(time.Minute)))
}

func (s *natsStream) flush() { <-s.PublishAsyncComplete() }

func (s *natsStream) write(value []byte) error {
	soon, cancel := context.WithTimeout(always, 2*time.Second)
	defer cancel()
	_, err := s.Publish(soon, *name, value, jetstream.WithRetryWait(pause))
	return err
}

func (s *natsStream) reader() func() int {
	consumer := must(connect(s.leader()).OrderedConsumer(always, *name, jetstream.OrderedConsumerConfig{}))
	messages := must(consumer.Messages(jetstream.PullMaxMessages(8_000_000 / *size)))
	return func() int { must(messages.Next()); return 1 }
}
