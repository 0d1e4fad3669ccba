package discovery_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"

	"github.com/raftlookupd/raftlookupd/discovery"
)

// With go-nsq, newConsumer calls nsq.NewConsumer and AddHandler, and already is
// nsq.ErrAlreadyConnected. See examples/consumer for a complete program.
func Example() {
	var newConsumer func(topic, channel string) discovery.Consumer
	already := errors.New("already connected")

	d, err := discovery.New(discovery.Config{
		Addresses:        []string{"http://r1:4161", "http://r2:4161", "http://r3:4161"},
		Topic:            "events",
		AlreadyConnected: already,
		Logger:           slog.Default(),
	})
	if err != nil {
		slog.Error("cannot look for producers", "error", err)
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	// Run returns when ctx is canceled. Then stop the consumer, and wait for its StopChan.
	_ = d.Run(ctx, newConsumer("events", "archive"))
}

// With go-nsq, newProducer calls nsq.NewProducer. This example makes one attempt. See
// examples/producer for a complete program, which sets a timeout and retries ErrNoPublisher.
func ExamplePublishers() {
	type producer interface {
		Publish(topic string, body []byte) error
	}
	var newProducer func(address string) (producer, error)

	publishers, err := discovery.NewPublishers(discovery.Config{
		Addresses: []string{"http://r1:4161", "http://r2:4161", "http://r3:4161"},
		Topic:     "events",
	})
	if err != nil {
		slog.Error("cannot look for nsqds", "error", err)
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	go publishers.Run(ctx)

	pool := map[string]producer{}
	err = publishers.Publish(ctx, func(address string) error {
		if pool[address] == nil {
			if pool[address], err = newProducer(address); err != nil {
				return err
			}
		}
		return pool[address].Publish("events", []byte("hello"))
	})
	if err != nil {
		slog.Error("cannot publish", "error", err)
	}
}
