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
	"runtime/debug"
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
	// Keep this above the most nsqds that ever run at once, or go-nsq can stop reading some of them.
	// Before you change it, read docs/discovery.md#choosing-max_in_flight.
	config.MaxInFlight = 25
	consumer, err := nsq.NewConsumer(*topic, *channel, config)
	if err != nil {
		log.Fatal(err)
	}
	running, fail := context.WithCancelCause(context.Background())
	// Add one handler for each message in flight, before Run. A message that waits for a handler can
	// time out, and go-nsq discards it after five attempts. The function must be safe for concurrent use.
	consumer.AddConcurrentHandlers(nsq.HandlerFunc(func(m *nsq.Message) (err error) {
		// A crash would use up an attempt of every message in flight, so let the other handlers finish.
		// Exit all the same, because the panic may have left a lock held.
		defer func() {
			if p := recover(); p != nil {
				err = fmt.Errorf("handler panicked: %v", p)
				log.Printf("%v\n%s", err, debug.Stack())
				fail(err)
			}
		}()
		fmt.Printf("%s\n", m.Body)
		return nil
	}), config.MaxInFlight)

	d, err := discovery.New(discovery.Config{
		Addresses:        strings.Split(*replicas, ","),
		Topic:            *topic,
		AlreadyConnected: nsq.ErrAlreadyConnected,
		Logger:           slog.Default(),
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(running, os.Interrupt, syscall.SIGTERM)
	defer stop()
	// Run replaces consumer.ConnectToNSQLookupds.
	_ = d.Run(ctx, consumer)
	// Let the handlers finish, because each unfinished message uses up one of its attempts.
	consumer.Stop()
	<-consumer.StopChan
	if err := context.Cause(running); err != nil {
		log.Fatal(err)
	}
}
