package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// leave closes the members, so that their sessions do not expire during a later run.
func leave(members []*kgo.Client) {
	var closing sync.WaitGroup
	for _, member := range members {
		closing.Go(member.Close)
	}
	closing.Wait()
}

// settle starts -clients members at once and reports when each owns an equal share of the
// partitions. It counts assigned partitions as records. A second owner is an error.
func settle() {
	var m meter
	var lock sync.Mutex
	owned, shares := make([]bool, *partitions), make([]int, *clients)
	settled, done := context.WithCancel(context.Background())
	defer done()
	track := func(member, change int) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
			lock.Lock()
			defer lock.Unlock()
			for _, p := range changed[*topic] {
				if change > 0 && owned[p] {
					m.fail(fmt.Errorf("partition %d has two owners", p))
				}
				owned[p] = change > 0
				shares[member] += change
				m.count(max(change, 0))
			}
			if slices.Max(shares)-slices.Min(shares) <= 1 && !slices.Contains(owned, false) {
				done()
			}
		}
	}
	members := make([]*kgo.Client, *clients)
	m.report()
	for i := range members {
		members[i] = connect(kgo.ConsumerGroup(*groupID), kgo.ConsumeTopics(*topic), kgo.ServerSideBalancer(),
			kgo.WithHooks(noFallback{}), kgo.OnPartitionsAssigned(track(i, 1)),
			kgo.OnPartitionsRevoked(track(i, -1)), kgo.OnPartitionsLost(track(i, -1)))
	}
	<-settled.Done()
	m.report()
	leave(members)
}

// noFallback ends the run if franz-go falls back to the classic protocol.
type noFallback struct{}

func (noFallback) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	const joinGroup = 11
	if key == joinGroup {
		log.Fatal("the brokers do not support the consumer group protocol")
	}
}

// queue lets -clients share consumers accept the -records of one partition, for at most -seconds.
// A record counts when its accept is confirmed. A second delivery is an error.
func queue() {
	const perPoll = 200 // ten consumers then fit into the default limit of 2,000 locks
	var m meter
	var total atomic.Int64
	var working sync.WaitGroup
	seen := make([]atomic.Bool, *records)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	work := func(member *kgo.Client) int {
		fetches := member.PollFetches(ctx)
		if err := fetches.Err(); err != nil && ctx.Err() == nil {
			m.fail(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if seen[r.Offset].Swap(true) {
				m.fail(fmt.Errorf("offset %d was delivered twice", r.Offset))
			}
		})
		member.MarkAcks(kgo.AckAccept)
		if member.FlushAcks(ctx) == nil {
			m.count(fetches.NumRecords())
		}
		if total.Add(int64(fetches.NumRecords())) >= int64(*records) {
			stop()
		}
		return fetches.NumRecords()
	}
	members := make([]*kgo.Client, *clients)
	for i := range members {
		members[i] = connect(kgo.ShareGroup(*groupID), kgo.ConsumeTopics(*topic), kgo.ShareMaxRecords(perPoll),
			kgo.MaxConcurrentFetches(0), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				if err := results.Error(); err != nil {
					m.fail(err)
				}
			}))
		working.Go(func() { // the run starts when every member has had records
			for work(members[i]) == 0 && ctx.Err() == nil {
			}
		})
	}
	working.Wait()
	m.report()
	start := time.Now()
	for _, member := range members {
		working.Go(func() {
			for ctx.Err() == nil && time.Since(start).Seconds() < *seconds {
				work(member)
			}
		})
	}
	working.Wait()
	m.report()
	leave(members)
}
