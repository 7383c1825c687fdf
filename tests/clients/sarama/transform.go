package main

import (
	"context"
	"log"
	"math/rand"
	"strings"
	"sync"
	"time"

	"github.com/IBM/sarama"
)

// A transformer lets the claims of a session take turns with one transactional producer.
type transformer struct {
	sync.Mutex
	producer      sarama.SyncProducer
	output, group string
}

func (*transformer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*transformer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (t *transformer) transact(batch []*sarama.ConsumerMessage, commit bool) error {
	if err := t.producer.BeginTxn(); err != nil {
		return err
	}
	var records []*sarama.ProducerMessage
	for _, m := range batch {
		records = append(records, &sarama.ProducerMessage{Topic: t.output, Key: sarama.ByteEncoder(m.Value),
			Value: sarama.StringEncoder("out-" + string(m.Value))})
	}
	if err := t.producer.SendMessages(records); err != nil {
		return err
	}
	if err := t.producer.AddMessageToTxn(batch[len(batch)-1], t.group, nil); err != nil {
		return err
	}
	if commit {
		return t.producer.CommitTxn()
	}
	return t.producer.AbortTxn()
}

func (t *transformer) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for first := range claim.Messages() {
		t.Lock()
		batch := []*sarama.ConsumerMessage{first}
		for len(claim.Messages()) > 0 {
			batch = append(batch, <-claim.Messages())
		}
		for commit := false; !commit; {
			commit = rand.Intn(4) > 0
			if err := t.transact(batch, commit); err != nil {
				log.Fatal(err) // the next instance learns the outcome from the committed offsets
			}
		}
		t.Unlock()
	}
	return nil
}

// transform is the consume-transform-produce loop of tests/clients/README.md.
func transform(ctx context.Context, bootstrap, input, output, id string) error {
	config := sarama.NewConfig()
	config.Net.MaxOpenRequests = 1
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Idempotent = true
	config.Producer.Return.Successes = true
	config.Producer.Transaction.ID = id
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	config.Consumer.Group.Session.Timeout = 6 * time.Second
	config.Consumer.Group.Heartbeat.Interval = time.Second
	producer, err := sarama.NewSyncProducer(strings.Split(bootstrap, ","), config)
	if err != nil {
		return err
	}
	consumer, err := sarama.NewConsumerGroup(strings.Split(bootstrap, ","), id, config)
	for err == nil && ctx.Err() == nil {
		err = consumer.Consume(ctx, []string{input}, &transformer{producer: producer, output: output, group: id})
	}
	return err
}
