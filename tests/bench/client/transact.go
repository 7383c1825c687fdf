package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// commitOne writes one record in a transaction of its own.
func commitOne(m *meter, client *kgo.Client, partition int, value []byte) {
	ctx, start := context.Background(), time.Now()
	err := client.BeginTransaction()
	if err == nil {
		err = client.ProduceSync(ctx, &kgo.Record{Partition: int32(partition), Value: value}).FirstErr()
	}
	if err == nil {
		err = client.EndTransaction(ctx, kgo.TryCommit)
	}
	if err != nil {
		log.Fatal(err)
	}
	m.count(1)
	m.observe(time.Since(start))
}

// transact lets each producer commit one transaction after another for -seconds.
func transact() {
	var m meter
	var group sync.WaitGroup
	value := events(*size)[:*size]
	producers := make([]*kgo.Client, *clients)
	for i := range producers {
		// The first producer waits while the cluster creates __transaction_state.
		producers[i] = newProducer(kgo.TransactionalID(fmt.Sprintf("%s-%d", *topic, i)), kgo.RequestRetries(1000))
		commitOne(&m, producers[i], i%*partitions, value)
	}
	m.report()
	start := time.Now()
	for i, client := range producers {
		group.Go(func() {
			for time.Since(start).Seconds() < *seconds {
				commitOne(&m, client, i%*partitions, value)
			}
		})
	}
	group.Wait()
	m.report()
}
