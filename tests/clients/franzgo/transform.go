package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var errGaveUpEarly = errors.New("franz-go gave up before its retry timeout")

// classify marks the dial error that franz-go returns after two failed coordinator lookups in a row.
// The client retries for about 25 s if the brokers keep naming a dead coordinator, so that fault stays unmarked.
func classify(err error, began time.Time) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" && time.Since(began) < 20*time.Second {
		return fmt.Errorf("%w: %w", errGaveUpEarly, err)
	}
	return err
}

// transform is the consume-transform-produce loop of tests/clients/README.md.
func transform(ctx context.Context, bootstrap, input, output, id string) error {
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.TransactionalID(id), kgo.DefaultProduceTopic(output), kgo.ConsumerGroup(id), kgo.ConsumeTopics(input),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), groupProtocol(), kgo.SessionTimeout(6*time.Second),
		kgo.HeartbeatInterval(time.Second), kgo.WithLogger(kgo.BasicLogger(log.Writer(), kgo.LogLevelWarn, nil)))
	if err != nil {
		return err
	}
	defer session.Close()
	for ctx.Err() == nil {
		fetches := session.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		var records []*kgo.Record
		fetches.EachRecord(func(r *kgo.Record) {
			records = append(records, kgo.KeyStringRecord(string(r.Value), "out-"+string(r.Value)))
		})
		began := time.Now()
		if err := session.Begin(); err != nil {
			return classify(err, began)
		}
		err := session.ProduceSync(ctx, records...).FirstErr()
		if err != nil {
			log.Print(err)
		}
		began = time.Now()
		// After an abort the session rewinds to the committed offsets.
		if _, err := session.End(ctx, err == nil && rand.Intn(4) > 0); err != nil {
			return classify(err, began)
		}
	}
	return ctx.Err()
}
