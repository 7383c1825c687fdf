package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"log"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// withDefaults keeps franz-go's backoffs, unlike connect: they decide what a restart costs.
func withDefaults(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(*bootstrap, ",")...))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// sinceDue reads the time at which a record was due from the start of its value.
func sinceDue(r *kgo.Record) time.Duration {
	return time.Since(origin) - time.Duration(binary.BigEndian.Uint64(r.Value))
}

// handle times each record once, although a rebalance may deliver it again.
func (l *load) handle(member *kgo.Client) {
	next := make([]int64, *partitions)
	for {
		fetches := member.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset < next[r.Partition] {
				return
			}
			next[r.Partition] = r.Offset + 1
			if len(r.Value) == *size {
				l.observeHandled(sinceDue(r))
			}
			l.unread.Done()
		})
	}
}

// sendOnSchedule gives the records to the producers in turn, until the load stops.
func (l *load) sendOnSchedule(producers []*kgo.Client) {
	var pending sync.WaitGroup
	acknowledged := func(r *kgo.Record, err error) {
		if err != nil {
			log.Fatal(err)
		}
		l.count(1)
		l.observe(sinceDue(r))
		pending.Done()
	}
	random := rand.New(rand.NewSource(1))
	start := time.Since(origin)
	for n := 0; !l.stop.Load(); n++ {
		due := start + time.Duration(n)*time.Second/time.Duration(*rate*len(producers))
		time.Sleep(due - time.Since(origin))
		value := append(binary.BigEndian.AppendUint64(nil, uint64(due)), l.text[8:*size]...)
		pending.Add(1)
		l.unread.Add(1)
		record := &kgo.Record{Key: strconv.AppendInt(nil, random.Int63(), 36), Value: value}
		producers[n%len(producers)].Produce(context.Background(), record, acknowledged)
	}
	pending.Wait()
}

// steady sends random keys at a fixed rate, while one group reads and commits.
func steady() {
	if *rate < 1 || *groupID == "" {
		log.Fatal("-mode steady needs -rate and -group")
	}
	l := &load{text: events(*size), endToEnd: true}
	first := newProducer()
	l.prime(first, 0, *partitions)
	first.Close()
	member := withDefaults(kgo.ConsumerGroup(*groupID), kgo.ConsumeTopics(*topic))
	defer member.Close()
	go l.handle(member)
	l.unread.Wait()
	producers := make([]*kgo.Client, *clients)
	for i := range producers {
		producers[i] = withDefaults(kgo.DefaultProduceTopic(*topic), kgo.ProducerLinger(time.Millisecond),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	l.report()
	go l.reportOnRequest()
	l.sendOnSchedule(producers)
	l.unread.Wait()
	l.report()
}

// reportOnRequest reports for each line of standard input, and stops the load at its end.
func (l *load) reportOnRequest() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		l.report()
	}
	l.stop.Store(true)
}
