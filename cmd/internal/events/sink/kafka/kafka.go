package kafka

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"catena/chain/transport/retry"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/sink/broker"
	"catena/cmd/internal/events/target"
)

// The few retries of a connection cover the creation of a topic and the change of a leader. The caller repeats all else.
const (
	retries    = 8
	retryPause = 250 * time.Millisecond
)

// Open returns the sink of a Kafka target.
func Open(t target.Target) (sink.Sink, error) { return broker.NewSink(t, connect), nil }

type conn struct {
	client *kgo.Client
	topic  string
	// partitions is the state of the topic when the connection was opened.
	partitions []kmsg.MetadataResponseTopicPartition
}

func connect(ctx context.Context, t target.Target, dialer *broker.Dialer) (broker.Conn, error) {
	tlsConfig, err := broker.TLSConfig(t)
	if err != nil {
		return nil, err
	}
	brokers := t.List("brokers")
	options := []kgo.Opt{
		kgo.SeedBrokers(brokers...),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			return dialer.DialTLS(ctx, address, tlsConfig)
		}),
		kgo.ClientID("catena"),
		kgo.DisableClientMetrics(),
		kgo.AllowAutoTopicCreation(),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		// Repeats are allowed, and a batch has one message for each key. Idempotence would add only a right that older brokers require.
		kgo.DisableIdempotentWrite(),
		kgo.RecordPartitioner(kgo.StickyKeyPartitioner(kgo.SaramaCompatHasher(hashKey))),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordRetries(retries),
		kgo.RequestRetries(len(brokers)),
		kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }),
		kgo.MetadataMinAge(retryPause),
	}
	if t.Bool("sasl") {
		options = append(options, kgo.SASL(mechanism(t)))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	c := &conn{client: client, topic: t.Text("topic")}
	if err := c.awaitTopic(ctx); err != nil {
		client.Close()
		return nil, err
	}
	return c, nil
}

func hashKey(key []byte) uint32 {
	h := fnv.New32a()
	h.Write(key)
	return h.Sum32()
}

func mechanism(t target.Target) sasl.Mechanism {
	user, password := t.Text("sasl_username"), t.Text("sasl_password")
	switch t.Text("sasl_mechanism") {
	case "sha256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "sha512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism()
}

// awaitTopic reads the topic's partitions. A broker that creates topics on demand reports a new one as unknown at first.
// This request also returns the errors of TLS and SASL, which the producer would only retry.
func (c *conn) awaitTopic(ctx context.Context) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &c.topic}}
	request.AllowAutoTopicCreation = true
	for attempt := 0; ; attempt++ {
		response, err := request.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		if len(response.Topics) != 1 {
			return fmt.Errorf("topic %s: the broker has described %d topics", c.topic, len(response.Topics))
		}
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
		if err == nil {
			c.partitions = response.Topics[0].Partitions
			return nil
		}
		if attempt == retries || !kerr.IsRetriable(err) {
			return fmt.Errorf("topic %s: %w", c.topic, err)
		}
		if !retry.Pause(ctx, retryPause) {
			return broker.StallError(fmt.Sprintf("topic %s: %v", c.topic, err))
		}
	}
}

// Check connects to each leader, because a broker often advertises an address that its clients cannot reach.
func (c *conn) Check(ctx context.Context) error {
	isChecked := map[int32]bool{}
	for _, p := range c.partitions {
		if p.Leader < 0 {
			return fmt.Errorf("partition %d of topic %s has no leader", p.Partition, c.topic)
		}
		if isChecked[p.Leader] {
			continue
		}
		isChecked[p.Leader] = true
		request := kmsg.NewPtrMetadataRequest()
		request.Topics = []kmsg.MetadataRequestTopic{{Topic: &c.topic}}
		if _, err := c.client.Broker(int(p.Leader)).RetriableRequest(ctx, request); err != nil {
			return fmt.Errorf("broker %d, at the address in its advertised.listeners: %w", p.Leader, err)
		}
	}
	return nil
}

func (c *conn) Send(ctx context.Context, batch []sink.Message) []error {
	return broker.SendIsolating(batch, isTooLarge, func(part []sink.Message) []error { return c.produce(ctx, part) })
}

func (c *conn) produce(ctx context.Context, batch []sink.Message) []error {
	records := make([]*kgo.Record, len(batch))
	positions := make(map[*kgo.Record]int, len(batch))
	for i, m := range batch {
		records[i] = &kgo.Record{Topic: c.topic, Key: []byte(m.Bucket + "/" + m.Key), Value: m.Body}
		positions[records[i]] = i
	}
	results := make([]error, len(batch))
	for _, r := range c.client.ProduceSync(ctx, records...) { // in the order of completion
		if r.Err != nil {
			results[positions[r.Record]] = fmt.Errorf("topic %s: %w", c.topic, r.Err)
		}
	}
	return results
}

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func (c *conn) Close() { c.client.Close() }
