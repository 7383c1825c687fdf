package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"math/rand"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A load is what all producers share.
type load struct {
	meter
	text      []byte // values are slices of it
	stop      atomic.Bool
	endToEnd  bool
	timestamp time.Time      // of all records, if it is set
	unread    sync.WaitGroup // records that the end-to-end consumer has not seen yet
}

// A burst is sent, timed and reused as a whole, so the client allocates nothing per record.
type burst struct {
	records       []kgo.Record
	sent          time.Time
	acked, failed int
	promise       func(*kgo.Record, error)
}

// events returns JSON lines, so that codecs have something realistic to compress.
func events(bytes int) (text []byte) {
	random := rand.New(rand.NewSource(1))
	for len(text) < bytes {
		text = fmt.Appendf(text, `{"order":"%x","customer":%d,"state":"accepted","cents":%d}`+"\n",
			random.Uint64(), random.Intn(100000), random.Intn(10000))
	}
	return text
}

func newProducer(options ...kgo.Opt) *kgo.Client {
	compression, known := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}[*codec]
	if !known {
		log.Fatalf("unknown -codec %q", *codec)
	}
	return connect(append(options,
		kgo.DefaultProduceTopic(*topic), kgo.ProducerLinger(0), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(compression),
		kgo.ProducerBatchMaxBytes(int32(*batchBytes)), kgo.MaxBufferedRecords(1<<30), kgo.UnknownTopicRetries(-1))...)
}

// prime writes one record to each partition of a producer, which also opens its connections.
func (l *load) prime(client *kgo.Client, first, count int) {
	batch := make([]*kgo.Record, count)
	for i := range batch {
		batch[i] = &kgo.Record{Partition: int32(first + i), Key: []byte("0"), Value: []byte("0")}
	}
	if l.endToEnd {
		l.unread.Add(count)
	}
	if err := client.ProduceSync(context.Background(), batch...).FirstErr(); err != nil {
		log.Fatal(err)
	}
	l.count(count)
}

func (l *load) newBurst(free chan<- *burst) *burst {
	b := &burst{records: make([]kgo.Record, *burstSize)}
	b.promise = func(_ *kgo.Record, err error) { // a client calls its promises one at a time
		if err == nil {
			b.acked++
		} else {
			b.failed++
			l.fail(err)
		}
		if b.acked+b.failed < len(b.records) {
			return
		}
		l.count(b.acked)
		if !l.endToEnd {
			l.observe(time.Since(b.sent))
		}
		free <- b
	}
	return b
}

func (l *load) run(client *kgo.Client, first, count int) {
	free := make(chan *burst, *window)
	for range *window {
		free <- l.newBurst(free)
	}
	start := time.Now()
	for n, turn := 0, 0; n < *records / *clients && !l.stop.Load(); turn++ {
		if *rate > 0 {
			time.Sleep(time.Until(start.Add(time.Duration(n) * time.Second / time.Duration(*rate))))
		}
		b := <-free
		b.sent, b.acked, b.failed = time.Now(), 0, 0
		for i := range b.records {
			at := n * *size % (len(l.text) - *size)
			r := &b.records[i]
			*r = kgo.Record{Partition: int32(first + turn%count), Value: l.text[at : at+*size], Timestamp: cmp.Or(l.timestamp, b.sent)}
			if *keys > 0 {
				r.Key = strconv.AppendInt(nil, int64(n%*keys), 10)
			}
			if l.endToEnd {
				r.Value = append(binary.BigEndian.AppendUint64(nil, uint64(b.sent.Sub(origin))), r.Value[8:]...)
				l.unread.Add(1)
			}
			client.Produce(context.Background(), r, b.promise)
			n++
		}
	}
	for range *window {
		<-free
	}
}

func produce(endToEnd bool) {
	l := &load{text: events(1<<20 + *size), endToEnd: endToEnd}
	count := 1
	if *clients == 1 || *spread {
		count = *partitions
	}
	var group sync.WaitGroup
	producers := make([]*kgo.Client, *clients)
	for i := range producers {
		producers[i] = newProducer()
		group.Go(func() { l.prime(producers[i], i*count%*partitions, count) })
		if i%40 == 39 { // Kafka's listen backlog is 50
			group.Wait()
		}
	}
	group.Wait()
	if endToEnd {
		go follow(&l.meter, l.unread.Done)
		l.unread.Wait()
	}
	l.report()
	time.AfterFunc(time.Duration(*seconds*float64(time.Second)), func() { l.stop.Store(true) })
	go l.reportOnRequest()
	for i, client := range producers {
		group.Go(func() { l.run(client, i*count%*partitions, count) })
	}
	group.Wait()
	l.unread.Wait()
	l.report()
}
