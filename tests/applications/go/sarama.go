package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"math/rand"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

type saramaLibrary struct{}

func init() { sarama.Logger = log.New(os.Stderr, "", 0) }

// sarama leaves SCRAM to the application.
type saramaLogin struct{ *scram.ClientConversation }

func (l *saramaLogin) Begin(user, password, identity string) error {
	l.ClientConversation = must(scram.SHA512.NewClient(user, password, identity)).NewConversation()
	return nil
}

func saramaConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = tlsConfig() != nil, tlsConfig()
	if sasl := &config.Net.SASL; options.Generated {
		sasl.Enable, sasl.Mechanism, sasl.User, sasl.Password = true, sarama.SASLTypeSCRAMSHA512, user, password
		sasl.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaLogin{} }
	}
	for path, text := range options.Settings {
		field := reflect.ValueOf(config).Elem()
		for name := range strings.SplitSeq(path, ".") {
			field = field.FieldByName(name)
		}
		if duration, err := time.ParseDuration(text); err == nil {
			field.SetInt(int64(duration))
		} else if err := json.Unmarshal([]byte(text), field.Addr().Interface()); err != nil {
			log.Fatal(err)
		}
	}
	return config
}

type saramaPartitioner struct{}

func (saramaPartitioner) RequiresConsistency() bool { return true }

func (saramaPartitioner) Partition(message *sarama.ProducerMessage, count int32) (int32, error) {
	if message.Partition < 0 {
		return rand.Int31n(count), nil
	}
	return message.Partition, nil
}

type saramaProducer struct{ sarama.SyncProducer }

func (saramaLibrary) producer(name, mode string) (producer, error) {
	config := saramaConfig()
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = func(string) sarama.Partitioner { return saramaPartitioner{} }
	if mode != "default" {
		// sarama refuses idempotence without the other two.
		config.Producer.Idempotent, config.Producer.RequiredAcks, config.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	}
	if mode == "transactional" {
		config.Producer.Transaction.ID = name
	}
	client, err := sarama.NewSyncProducer(options.Brokers, config)
	return saramaProducer{client}, err
}

func (p saramaProducer) send(records []record) error {
	var batch []*sarama.ProducerMessage
	for _, r := range records {
		batch = append(batch, &sarama.ProducerMessage{Topic: r.topic, Partition: r.partition, Value: sarama.StringEncoder(r.value)})
	}
	err := p.SendMessages(batch)
	if each, ok := errors.AsType[sarama.ProducerErrors](err); ok {
		return each[0]
	}
	return err
}

func (p saramaProducer) begin() error { return p.BeginTxn() }

func (p saramaProducer) end(commit bool) error {
	if commit {
		return p.CommitTxn()
	}
	return p.AbortTxn()
}

// sarama cannot seek within a session. A seek ends the session, and resets the offset that it commits last.
type saramaConsumer struct {
	name        string
	commitsEach bool
	leave       chan struct{}
	cleanup     chan func(sarama.ConsumerGroupSession)
}

func (saramaLibrary) consumer(name, mode, group string, topics []string) (consumer, error) {
	config := saramaConfig()
	if mode == "transactional" {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	config.Consumer.Offsets.AutoCommit.Enable = mode != "manual" && mode != "each"
	client, err := sarama.NewConsumerGroup(options.Brokers, group, config)
	if err != nil {
		return nil, err
	}
	c := saramaConsumer{name, mode == "each", make(chan struct{}), make(chan func(sarama.ConsumerGroupSession), 1)}
	go func() {
		for {
			if err := client.Consume(context.Background(), topics, c); err != nil {
				say("error", name, err)
				time.Sleep(time.Second)
			}
		}
	}()
	return c, nil
}

func (c saramaConsumer) seek(topic string, partition int32, offset int64) {
	c.cleanup <- func(session sarama.ConsumerGroupSession) { session.ResetOffset(topic, partition, offset, "") }
	c.leave <- struct{}{}
}

func (saramaConsumer) Setup(sarama.ConsumerGroupSession) error { return nil }

func (c saramaConsumer) Cleanup(session sarama.ConsumerGroupSession) error {
	if len(c.cleanup) > 0 {
		(<-c.cleanup)(session)
	}
	return nil
}

func (c saramaConsumer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case m, open := <-claim.Messages():
			if !open {
				return nil
			}
			say("record", c.name, m.Topic, m.Partition, m.Offset, string(m.Value))
			session.MarkMessage(m, "")
			if c.commitsEach {
				session.Commit()
			}
		case <-c.leave:
			return nil
		case <-session.Context().Done():
			return nil
		}
	}
}
