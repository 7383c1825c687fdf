// The franz-go client of tests/security/client_matrix.py.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func open(argument string) *kgo.Client {
	name, bootstrap, _ := strings.Cut(argument, "=")
	topic := "franzgo-" + name
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile("ca.pem")))
	if name == "MTLS" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair("client.pem", "client.pem"))}
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.DialTLSConfig(config),
		kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic),
	}
	user := scram.Auth{User: "alice", Pass: os.Getenv("PASSWORD")}
	for _, mechanism := range []sasl.Mechanism{
		plain.Auth{User: user.User, Pass: user.Pass}.AsMechanism(),
		user.AsSha256Mechanism(),
		user.AsSha512Mechanism(),
		oauth.Auth{Token: string(must(os.ReadFile("token")))}.AsMechanism(),
	} {
		if mechanism.Name() == name {
			options = append(options, kgo.SASL(mechanism))
		}
	}
	return must(kgo.NewClient(options...))
}

func main() {
	var clients []*kgo.Client
	for _, argument := range os.Args[1:] {
		clients = append(clients, open(argument))
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		value := input.Text()
		for _, client := range clients {
			must(client.ProduceSync(context.Background(), kgo.StringRecord(value)).First())
			for seen := false; !seen; {
				fetches := client.PollFetches(context.Background())
				fetches.EachError(func(topic string, _ int32, err error) { log.Print(topic, err) })
				fetches.EachRecord(func(r *kgo.Record) { seen = seen || string(r.Value) == value })
			}
		}
		fmt.Println(value)
	}
}
