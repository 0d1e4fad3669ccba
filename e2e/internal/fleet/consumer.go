package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// Consumer is an nsq_to_file process that consumes one channel and discovers its nsqds through
// lookupds. The Topic field is the first of its topics.
type Consumer struct {
	*netlab.Node
	Process        *netlab.Process
	Topic, Channel string
}

// AddConsumer starts a consumer that polls one of the fleet's replicas every five seconds.
func (f *Fleet) AddConsumer(topic, channel string) (*Consumer, error) {
	var addresses []string
	for _, r := range f.Replicas {
		addresses = append(addresses, r.http())
	}
	return f.NewConsumer("c-"+channel, channel, []string{topic}, addresses)
}

// NewConsumer starts a consumer of several topics that polls the lookupds at the given HTTP
// addresses.
func (f *Fleet) NewConsumer(name, channel string, topics, addresses []string) (*Consumer, error) {
	node, err := f.Lab.Add(name)
	if err != nil {
		return nil, err
	}
	c := &Consumer{Node: node, Topic: topics[0], Channel: channel}
	args := []string{"-channel", channel, "-output-dir", c.dir(), "-sync-interval", "1s",
		"-consumer-opt", "lookupd_poll_interval,5s",
		// Shorten the timeout. With the default, an idle connection to a machine that has lost power
		// would block polling for a minute.
		"-consumer-opt", "lookupd_poll_timeout,3s"}
	for _, topic := range topics {
		args = append(args, "-topic", topic)
	}
	for _, address := range addresses {
		args = append(args, "-lookupd-http-address", address)
	}
	program, args := f.withCATrust(f.programs.NsqToFile, args)
	c.Process, err = node.Start("nsq_to_file", program, args...)
	return c, err
}

func (c *Consumer) dir() string { return filepath.Join(c.Dir, "messages") }

// Messages returns the bodies of all messages that the consumer has written to its files.
func (c *Consumer) Messages() ([]string, error) {
	files, err := filepath.Glob(filepath.Join(c.dir(), "*"))
	var all []string
	for _, file := range files {
		text, failed := os.ReadFile(file)
		err = errors.Join(err, failed)
		all = append(all, strings.Fields(string(text))...)
	}
	return all, err
}

// Publish publishes a message. The message must not contain whitespace, because Consumer.Messages
// treats whitespace as a separator.
func (n *Nsqd) Publish(ctx context.Context, topic, message string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost,
		"http://"+n.IP+":"+nsqdHTTP+"/pub?topic="+url.QueryEscape(topic), strings.NewReader(message))
	if err != nil {
		return err
	}
	resp, err := n.fleet.patient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("publish at %s: %s", n.Node.Name, resp.Status)
	}
	return nil
}
