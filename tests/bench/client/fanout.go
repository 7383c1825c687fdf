package main

import (
	"bytes"
	"fmt"
	"log"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A replay remembers what its codec has returned. The brokers share their cores with this client,
// and compressing every batch anew would leave them idle.
type replay struct {
	sync.Mutex
	compressor kgo.Compressor
	packed     map[string][]byte
	unpacked   map[string][]byte
}

func (r *replay) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	r.Lock()
	defer r.Unlock()
	out, known := r.packed[string(src)]
	if !known {
		out, _ = r.compressor.Compress(dst, src, flags...)
		out = bytes.Clone(out)
		r.packed[string(src)], r.unpacked[string(out)] = out, bytes.Clone(src)
	}
	return out, kgo.CodecZstd
}

func (r *replay) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	r.Lock()
	defer r.Unlock()
	if out, known := r.unpacked[string(src)]; known {
		return out, nil
	}
	return nil, fmt.Errorf("fetched a batch of %d bytes that was not sent", len(src))
}

// fanout writes zstd batches to all partitions while -groups consumer groups read them.
// It ends when each group has read every record.
func fanout() {
	compressor, err := kgo.DefaultCompressor(kgo.ZstdCompression())
	if err != nil {
		log.Fatal(err)
	}
	codec := &replay{compressor: compressor, packed: map[string][]byte{}, unpacked: map[string][]byte{}}
	length := *size * (*burstSize*16 + 1) // sixteen different bursts
	l := &load{text: events(length)[:length], timestamp: time.Now()}
	var seen atomic.Int64
	catchUp := func() {
		for seen.Load() < int64(*groups*l.total) {
			time.Sleep(time.Millisecond)
		}
		l.report()
	}
	producers := make([]*kgo.Client, *clients)
	for i := range producers {
		producers[i] = newProducer(kgo.WithCompressor(codec))
		l.prime(producers[i], 0, *partitions)
	}
	for i := range *groups {
		go read(&l.meter, func(*kgo.Record) bool { seen.Add(1); return true },
			kgo.ConsumerGroup(fmt.Sprint(*topic, "-", i)), kgo.WithDecompressor(codec))
	}
	catchUp()
	time.AfterFunc(time.Duration(*seconds*float64(time.Second)), func() { l.stop.Store(true) })
	var group sync.WaitGroup
	for _, client := range producers {
		group.Go(func() { l.run(client, 0, *partitions) })
	}
	group.Wait()
	catchUp()
}
