// Command producer publishes each line of standard input to an available nsqd.
package main

import (
	"bufio"
	"context"
	"flag"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/nsqio/go-nsq"

	"github.com/raftlookupd/raftlookupd/discovery"
)

func main() {
	topic := flag.String("topic", "events", "topic to publish to")
	replicas := flag.String("replicas", "http://127.0.0.1:4161", "HTTP addresses of replicas, comma-separated")
	flag.Parse()

	publishers, err := discovery.NewPublishers(discovery.Config{
		Addresses: strings.Split(*replicas, ","),
		Topic:     *topic,
		Logger:    slog.Default(), // logs replicas that do not respond
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	go publishers.Run(ctx)
	log.Printf("publishing lines from standard input to topic %s", *topic)

	// One producer per nsqd. Add a lock if several goroutines publish.
	pool := map[string]*nsq.Producer{}
	send := func(address string, message []byte) (err error) {
		if pool[address] == nil {
			if pool[address], err = nsq.NewProducer(address, nsq.NewConfig()); err != nil {
				return err
			}
		}
		return pool[address].Publish(*topic, message)
	}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		err := publishers.Publish(ctx, func(address string) error { return send(address, lines.Bytes()) })
		if err != nil {
			log.Fatal(err)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
