// Command consumer prints the messages of a topic. It connects to each new nsqd as soon as that
// nsqd registers.
package main

import (
	"context"
	"flag"
	"fmt"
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
	topic := flag.String("topic", "events", "topic to consume")
	channel := flag.String("channel", "print", "channel to consume")
	replicas := flag.String("replicas", "http://127.0.0.1:4161", "HTTP addresses of replicas, comma-separated")
	flag.Parse()

	config := nsq.NewConfig()
	// MaxInFlight must exceed the number of messages that one nsqd can have in flight. The consumer
	// then has spare capacity, and can read from a new nsqd immediately.
	config.MaxInFlight = 10_000
	consumer, err := nsq.NewConsumer(*topic, *channel, config)
	if err != nil {
		log.Fatal(err)
	}
	// Handlers must be added before Run.
	consumer.AddHandler(nsq.HandlerFunc(func(m *nsq.Message) error {
		fmt.Printf("%s\n", m.Body)
		return nil
	}))

	d, err := discovery.New(discovery.Config{
		Addresses:        strings.Split(*replicas, ","),
		Topic:            *topic,
		AlreadyConnected: nsq.ErrAlreadyConnected,
		Logger:           slog.Default(),
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// Run replaces consumer.ConnectToNSQLookupds.
	_ = d.Run(ctx, consumer)
	consumer.Stop()
	<-consumer.StopChan
}
