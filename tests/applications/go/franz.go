package main

import (
	"context"
	"math/rand"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

type franzLibrary struct{}

type franzClient struct{ *kgo.Client }

func newFranz(name string, opts []kgo.Opt) (franzClient, error) {
	logger := kgo.BasicLogger(os.Stderr, kgo.LogLevelWarn, func() string { return name })
	opts = append(opts, kgo.SeedBrokers(options.Brokers...), kgo.DialTLSConfig(tlsConfig()), kgo.WithLogger(logger))
	if options.Generated {
		opts = append(opts, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	for key, text := range options.Settings {
		value := must(time.ParseDuration(text))
		opts = append(opts, map[string]kgo.Opt{
			"DialTimeout":            kgo.DialTimeout(value),
			"FetchMaxWait":           kgo.FetchMaxWait(value),
			"MetadataMaxAge":         kgo.MetadataMaxAge(value),
			"MetadataMinAge":         kgo.MetadataMinAge(value),
			"ProduceRequestTimeout":  kgo.ProduceRequestTimeout(value),
			"RequestTimeoutOverhead": kgo.RequestTimeoutOverhead(value),
		}[key])
	}
	client, err := kgo.NewClient(opts...)
	return franzClient{client}, err
}

func givenOrRandom(string) func(*kgo.Record, int) int {
	return func(r *kgo.Record, count int) int {
		if r.Partition < 0 {
			return rand.Intn(count)
		}
		return int(r.Partition)
	}
}

func (franzLibrary) producer(name, mode string) (producer, error) {
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(givenOrRandom))}
	if mode == "transactional" {
		opts = append(opts, kgo.TransactionalID(name))
	}
	return newFranz(name, opts)
}

func (c franzClient) send(records []record) error {
	var batch []*kgo.Record
	for _, r := range records {
		batch = append(batch, &kgo.Record{Topic: r.topic, Partition: r.partition, Value: []byte(r.value)})
	}
	return c.ProduceSync(context.Background(), batch...).FirstErr()
}

func (c franzClient) begin() error { return c.BeginTransaction() }

func (c franzClient) end(commit bool) error {
	return c.EndTransaction(context.Background(), kgo.TransactionEndTry(commit))
}

func (franzLibrary) consumer(name, mode, group string, topics []string) (consumer, error) {
	opts := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...)}
	if mode == "transactional" {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if mode == "manual" {
		opts = append(opts, kgo.DisableAutoCommit())
	}
	if mode == "kip-848" {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	client, err := newFranz(name, opts)
	if err == nil {
		go client.poll(name)
	}
	return client, err
}

func (c franzClient) poll(name string) {
	for {
		fetches := c.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachError(func(_ string, _ int32, err error) { say("error", name, err) })
		fetches.EachRecord(func(r *kgo.Record) { say("record", name, r.Topic, r.Partition, r.Offset, string(r.Value)) })
	}
}

func (c franzClient) seek(topic string, partition int32, offset int64) {
	c.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: {partition: {Epoch: -1, Offset: offset}}})
}
