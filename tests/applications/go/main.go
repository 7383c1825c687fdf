// franz-go, sarama and kafka-go behind the line protocol of ../README.md.
package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
)

type record struct {
	topic     string
	partition int32 // -1 leaves the choice to the client
	value     string
}

type producer interface {
	send([]record) error
	begin() error
	end(commit bool) error
}

type consumer interface {
	seek(topic string, partition int32, offset int64)
}

type library interface {
	producer(name, mode string) (producer, error)
	consumer(name, mode, group string, topics []string) (consumer, error)
}

var options struct {
	Brokers   []string
	TLS       *struct{ CA, Store string }
	Settings  map[string]string
	Generated bool
}

var user, password = os.Getenv("KAFKA_USER"), os.Getenv("KAFKA_PASSWORD")

var clients sync.Map

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func say(words ...any) {
	fmt.Println(strings.Join(strings.Fields(fmt.Sprintln(words...)), " "))
}

func tlsConfig() *tls.Config {
	roots := x509.NewCertPool()
	if options.Generated {
		roots.AppendCertsFromPEM(must(os.ReadFile("ca.pem")))
		return &tls.Config{RootCAs: roots}
	}
	if options.TLS == nil {
		return nil
	}
	roots.AppendCertsFromPEM(must(os.ReadFile(options.TLS.CA)))
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(options.TLS.Store, options.TLS.Store))}}
}

func execute(lib library, name, verb string, words []string) (err error) {
	client, _ := clients.Load(name)
	switch verb {
	case "producer":
		client, err = lib.producer(name, words[0])
		clients.Store(name, client)
	case "consumer":
		client, err = lib.consumer(name, words[0], words[1], words[2:])
		clients.Store(name, client)
	case "send":
		var records []record
		for _, text := range words {
			parts := strings.Split(text, ":")
			records = append(records, record{parts[0], int32(must(strconv.Atoi(parts[1]))), parts[2]})
		}
		err = client.(producer).send(records)
	case "begin":
		err = client.(producer).begin()
	case "commit", "abort":
		err = client.(producer).end(verb == "commit")
	case "seek":
		client.(consumer).seek(words[0], int32(must(strconv.Atoi(words[1]))), int64(must(strconv.Atoi(words[2]))))
	case "close":
		client.(franzClient).Close()
	default:
		err = fmt.Errorf("unknown command %s", verb)
	}
	return err
}

func main() {
	lib := map[string]library{"franz-go": franzLibrary{}, "sarama": saramaLibrary{}, "kafka-go": kafkaGoLibrary{}}[os.Args[1]]
	if err := json.Unmarshal([]byte(os.Args[2]), &options); err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		go func() {
			if err := execute(lib, words[1], words[2], words[3:]); err != nil {
				say("failed", words[0], err)
			} else {
				say("done", words[0])
			}
		}()
	}
}
