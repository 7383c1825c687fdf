// The benchmark's light client: idempotent franz-go with linger 0 and acks=all.
//
// Each line of output is a JSON report on the time since the previous one. The first comes when
// the client is ready, the last when it is done. Each line on standard input requests another
// one, and the end of standard input stops a producer.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"log"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	bootstrap  = flag.String("bootstrap", "", "brokers, separated by commas")
	topic      = flag.String("topic", "", "an existing topic")
	partitions = flag.Int("partitions", 1, "partitions of the topic")
	clients    = flag.Int("clients", 1, "producers; one writes all partitions in turn, several write one each")
	spread     = flag.Bool("spread", false, "each of several producers writes all partitions")
	size       = flag.Int("size", 1000, "bytes per record")
	batchBytes = flag.Int("batch", 16384, "bytes per batch, at most")
	burstSize  = flag.Int("burst", 1, "records sent to one partition at a time")
	window     = flag.Int("window", 1, "unacknowledged bursts per producer")
	rate       = flag.Int("rate", 0, "records per second and producer; 0 is unlimited")
	seconds    = flag.Float64("seconds", 600, "stop after this time")
	records    = flag.Int("records", 0, "stop after this many records")
	keys       = flag.Int("keys", 0, "distinct keys; 0 sends none")
	codec      = flag.String("codec", "none", "none, lz4 or zstd")
	ca         = flag.String("ca", "", "use TLS and trust this PEM file")
	mode       = flag.String("mode", "produce", "produce, consume, transact, end-to-end, steady, fanout, settle or queue")
	groups     = flag.Int("groups", 1, "consumer groups, for fanout")
	groupID    = flag.String("group", "", "a new group, for steady, settle and queue")
)

func connect(options ...kgo.Opt) *kgo.Client {
	if *ca != "" {
		roots := x509.NewCertPool()
		if text, err := os.ReadFile(*ca); err != nil || !roots.AppendCertsFromPEM(text) {
			log.Fatalf("-ca %s is not a readable PEM certificate", *ca)
		}
		options = append(options, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
	}
	// The default backoffs would hide how soon a new leader is ready. Large Metadata responses
	// are expensive, so they are requested less often.
	refresh := 50*time.Millisecond + time.Duration(*partitions)*50*time.Microsecond
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(strings.Split(*bootstrap, ",")...),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(refresh),
		kgo.RetryBackoffFn(func(int) time.Duration { return refresh }))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func main() {
	flag.Parse()
	if *bootstrap == "" || *topic == "" || min(*partitions, *clients, *burstSize, *window) < 1 || *size < 8 {
		log.Fatal("give -bootstrap and -topic, positive counts, and a -size of at least 8")
	}
	debug.SetGCPercent(400)
	switch *mode {
	case "produce":
		produce(false)
	case "end-to-end":
		produce(true)
	case "steady":
		steady()
	case "fanout":
		fanout()
	case "consume":
		consume()
	case "transact":
		transact()
	case "settle":
		settle()
	case "queue":
		queue()
	default:
		log.Fatalf("unknown -mode %q", *mode)
	}
}
