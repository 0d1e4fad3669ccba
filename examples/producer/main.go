// Command producer publishes each line of standard input to an available nsqd.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"log"
	"log/slog"
	"math"
	"os"
	"strings"
	"time"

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
	ctx := context.Background()
	go publishers.Run(ctx)
	log.Printf("publishing lines from standard input to topic %s", *topic)

	config := nsq.NewConfig()
	// With the defaults, each attempt on an nsqd that hangs would take a minute.
	config.ReadTimeout = 15 * time.Second
	config.HeartbeatInterval = 5 * time.Second
	// One producer per nsqd. Add a lock if several goroutines publish.
	pool := map[string]*nsq.Producer{}
	send := func(address string, message []byte) (err error) {
		if pool[address] == nil {
			if pool[address], err = nsq.NewProducer(address, config); err != nil {
				return err
			}
		}
		return pool[address].Publish(*topic, message)
	}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, math.MaxInt) // nsqd limits the size of a message.
	for lines.Scan() {
		if len(lines.Bytes()) == 0 {
			continue // nsqd rejects an empty message.
		}
		sendLine := func(address string) error { return send(address, lines.Bytes()) }
		err := publishers.Publish(ctx, sendLine)
		// Healthy nsqds can take 30 s to register again, as after a restart of their load balancer.
		for deadline := time.Now().Add(45 * time.Second); isTemporary(err) && time.Now().Before(deadline); {
			log.Printf("cannot publish; retrying: %v", err)
			time.Sleep(time.Second)
			err = publishers.Publish(ctx, sendLine)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}

// isTemporary is true for discovery.ErrNoPublisher, for network errors and for an nsqd that cannot
// store messages at the moment, but not if an nsqd has rejected the message as invalid.
func isTemporary(err error) bool {
	if rejected, ok := errors.AsType[nsq.ErrProtocol](err); ok {
		code, _, _ := strings.Cut(rejected.Reason, " ")
		return code == "E_PUB_FAILED" || code == "E_MPUB_FAILED" || code == "E_DPUB_FAILED"
	}
	return err != nil
}
