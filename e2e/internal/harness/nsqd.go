package harness

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"testing"
)

// Nsqd is a real nsqd process. Its TCP address is also its producer key.
type Nsqd struct {
	*Process
	TCP, HTTP string
	Client    *http.Client
}

// StartNsqd starts an nsqd that registers with l, and waits until it serves.
func StartNsqd(t *testing.T, l *Lookupd) *Nsqd {
	t.Helper()
	return StartNsqdFor(t, l.TCP)
}

// StartNsqdFor is like StartNsqd, but registers with each of the given TCP addresses.
func StartNsqdFor(t *testing.T, addresses ...string) *Nsqd {
	t.Helper()
	return StartNsqdBinary(t, Program("nsqd"), addresses...)
}

// StartNsqdBinary is like StartNsqdFor, but runs bin, which may be from another NSQ release.
func StartNsqdBinary(t *testing.T, bin string, addresses ...string) *Nsqd {
	t.Helper()
	n := LaunchNsqd(t, bin, addresses...)
	Eventually(t, Timeout, func() error { return n.Get("/ping", nil) })
	return n
}

// LaunchNsqd is like StartNsqdBinary, but does not wait.
func LaunchNsqd(t *testing.T, bin string, addresses ...string) *Nsqd {
	t.Helper()
	n := &Nsqd{TCP: FreeAddress(t), HTTP: FreeAddress(t), Client: NewHTTPClient()}
	t.Cleanup(n.Client.CloseIdleConnections)
	args := []string{"-tcp-address", n.TCP, "-http-address", n.HTTP, "-broadcast-address", "127.0.0.1",
		"-data-path", t.TempDir()}
	for _, a := range addresses {
		args = append(args, "-lookupd-tcp-address", a)
	}
	n.Process = StartProcess(t, "nsqd", bin, args...)
	return n
}

// Get requests the path, which must return 200. If out is not nil, Get decodes the body into it.
func (n *Nsqd) Get(path string, out any) error {
	return Call(n.Client, http.MethodGet, "http://"+n.HTTP+path, "", out)
}

// Post sends body to path, which must return 200.
func (n *Nsqd) Post(path, body string) error {
	return Call(n.Client, http.MethodPost, "http://"+n.HTTP+path, body, nil)
}

// Publish publishes one message over HTTP.
func (n *Nsqd) Publish(topic, message string) error {
	return n.Post("/pub?topic="+url.QueryEscape(topic), message)
}

// HasChannels checks that the nsqd has topic with exactly the wanted channels.
func (n *Nsqd) HasChannels(topic string, want ...string) error {
	var stats struct {
		Topics []struct {
			Channels []struct {
				Name string `json:"channel_name"`
			} `json:"channels"`
		} `json:"topics"`
	}
	if err := n.Get("/stats?format=json&topic="+url.QueryEscape(topic), &stats); err != nil {
		return err
	}
	var got []string
	for _, tt := range stats.Topics {
		for _, c := range tt.Channels {
			got = append(got, c.Name)
		}
	}
	if len(stats.Topics) != 1 || !SameSet(got, want) {
		return fmt.Errorf("nsqd has %d topics named %s with channels %v, want %v", len(stats.Topics), topic, got, want)
	}
	return nil
}

// HasNoTopic checks that the nsqd does not have topic.
func (n *Nsqd) HasNoTopic(topic string) error {
	var stats struct {
		Topics []struct{} `json:"topics"`
	}
	err := n.Get("/stats?format=json&topic="+url.QueryEscape(topic), &stats)
	if err == nil && len(stats.Topics) > 0 {
		err = fmt.Errorf("nsqd has topic %s", topic)
	}
	return err
}

// NodeName returns the name by which nsqadmin knows the nsqd: broadcast_address:http_port.
func (n *Nsqd) NodeName() string {
	_, port, _ := net.SplitHostPort(n.HTTP)
	return net.JoinHostPort("127.0.0.1", port)
}
