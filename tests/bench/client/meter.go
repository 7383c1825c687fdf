package main

import (
	"encoding/json"
	"log"
	"os"
	"slices"
	"sync"
	"time"
)

var origin = time.Now()

// A meter collects what happened since its last report. Any goroutine may use it.
type meter struct {
	sync.Mutex
	since           time.Duration
	records, errors int
	total           int // records since the start
	latencies       []time.Duration
	handled         []time.Duration // until a consumer's handler, where latencies end at the acknowledgement
}

func (m *meter) count(records int) {
	m.Lock()
	defer m.Unlock()
	m.records += records
	m.total += records
}

func (m *meter) observe(latency time.Duration) {
	m.Lock()
	defer m.Unlock()
	m.latencies = append(m.latencies, latency)
}

func (m *meter) observeHandled(latency time.Duration) {
	m.Lock()
	defer m.Unlock()
	m.handled = append(m.handled, latency)
}

func addPercentiles(out map[string]any, prefix string, latencies []time.Duration) {
	if n := len(latencies); n > 0 {
		slices.Sort(latencies)
		for name, i := range map[string]int{"p50_ms": n / 2, "p99_ms": n * 99 / 100, "p999_ms": n * 999 / 1000, "max_ms": n - 1} {
			out[prefix+name] = latencies[i].Seconds() * 1000
		}
	}
}

func (m *meter) fail(err error) {
	m.Lock()
	defer m.Unlock()
	if m.errors++; m.errors == 1 {
		log.Print(err)
	}
}

func (m *meter) report() {
	m.Lock()
	defer m.Unlock()
	now := time.Since(origin)
	out := map[string]any{"seconds": (now - m.since).Seconds(), "records": m.records, "errors": m.errors}
	addPercentiles(out, "", m.latencies)
	addPercentiles(out, "handler_", m.handled)
	if err := json.NewEncoder(os.Stdout).Encode(out); err != nil {
		log.Fatal(err)
	}
	m.since, m.records, m.errors, m.latencies, m.handled = now, 0, 0, m.latencies[:0], m.handled[:0]
}
