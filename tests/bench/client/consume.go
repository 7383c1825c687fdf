package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// read passes the topic's records to visit, from the start, until it returns false.
// A gap in the offsets counts as an error.
func read(m *meter, visit func(*kgo.Record) bool, options ...kgo.Opt) {
	client := connect(append(options, kgo.ConsumeTopics(*topic))...)
	next := make([]int64, *partitions)
	for more := true; more; {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { m.fail(err) })
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset != next[r.Partition] {
				m.fail(fmt.Errorf("partition %d: offset %d, expected %d", r.Partition, r.Offset, next[r.Partition]))
			}
			next[r.Partition] = r.Offset + 1
			more = visit(r)
		})
	}
}

func consume() {
	var m meter
	m.report()
	seen := 0
	read(&m, func(*kgo.Record) bool { seen++; return seen < *records })
	m.count(seen)
	m.report()
}

// follow measures the age of each record on arrival, from the send time in its first 8 bytes.
func follow(m *meter, arrived func()) {
	read(m, func(r *kgo.Record) bool {
		if len(r.Value) >= 8 {
			m.observe(time.Since(origin) - time.Duration(binary.BigEndian.Uint64(r.Value)))
		}
		arrived()
		return true
	})
}
