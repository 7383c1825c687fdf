package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/scram"
)

type kafkaGoLibrary struct{}

type kafkaGoProducer struct{ *kafka.Writer }

func givenOrRandomPartition(m kafka.Message, partitions ...int) int {
	if given := m.WriterData.(int32); given >= 0 {
		return int(given)
	}
	return partitions[rand.Intn(len(partitions))]
}

func kafkaGoLogin() sasl.Mechanism {
	if !options.Generated {
		return nil
	}
	return must(scram.Mechanism(scram.SHA512, user, password))
}

// By default it would not wait for any acknowledgement.
func (kafkaGoLibrary) producer(_, _ string) (producer, error) {
	return kafkaGoProducer{&kafka.Writer{
		Addr:         kafka.TCP(options.Brokers...),
		Balancer:     kafka.BalancerFunc(givenOrRandomPartition),
		RequiredAcks: kafka.RequireAll,
		Transport:    &kafka.Transport{TLS: tlsConfig(), SASL: kafkaGoLogin()},
		ErrorLogger:  log.Default(),
	}}, nil
}

func (p kafkaGoProducer) send(records []record) error {
	var batch []kafka.Message
	for _, r := range records {
		batch = append(batch, kafka.Message{Topic: r.topic, WriterData: r.partition, Value: []byte(r.value)})
	}
	return p.WriteMessages(context.Background(), batch...)
}

func (kafkaGoProducer) begin() error { panic("kafka-go has no transactions") }

func (kafkaGoProducer) end(bool) error { panic("kafka-go has no transactions") }

// A member of a group cannot seek. A seek commits the offset, and replaces the member.
type kafkaGoConsumer struct {
	name   string
	config kafka.ReaderConfig
	manual bool
	reader *kafka.Reader
	stop   context.CancelFunc
	ended  chan struct{}
}

func (kafkaGoLibrary) consumer(name, mode, group string, topics []string) (consumer, error) {
	dialer := *kafka.DefaultDialer
	dialer.TLS, dialer.SASLMechanism = tlsConfig(), kafkaGoLogin()
	config := kafka.ReaderConfig{Brokers: options.Brokers, GroupID: group, GroupTopics: topics, Dialer: &dialer, ErrorLogger: log.Default()}
	c := &kafkaGoConsumer{name: name, config: config, manual: mode == "manual"}
	c.start()
	return c, nil
}

func (c *kafkaGoConsumer) start() {
	ctx, stop := context.WithCancel(context.Background())
	c.reader, c.stop, c.ended = kafka.NewReader(c.config), stop, make(chan struct{})
	go c.poll(ctx)
}

func (c *kafkaGoConsumer) poll(ctx context.Context) {
	defer close(c.ended)
	for ctx.Err() == nil {
		m, err := c.reader.FetchMessage(ctx)
		if err == nil {
			say("record", c.name, m.Topic, m.Partition, m.Offset, string(m.Value))
			if !c.manual {
				if err = c.reader.CommitMessages(context.Background(), m); err != nil {
					err = fmt.Errorf("commit: %w", err)
				}
			}
		}
		if err != nil && ctx.Err() == nil {
			say("error", c.name, err)
			time.Sleep(time.Second)
		}
	}
}

func (c *kafkaGoConsumer) seek(topic string, partition int32, offset int64) {
	c.stop()
	<-c.ended
	if err := c.reader.CommitMessages(context.Background(), kafka.Message{Topic: topic, Partition: int(partition), Offset: offset - 1}); err != nil {
		say("error", c.name, err)
	}
	if err := c.reader.Close(); err != nil {
		say("error", c.name, err)
	}
	c.start()
}
