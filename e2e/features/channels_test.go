package features

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestRecoveredChannelsGetEveryMessage has nsqadmin delete a topic on two nsqds. Publishers recreate it,
// and keep publishing while a command brings the channels back. Each channel must get every message
// that was published since the deletion.
func TestRecoveredChannelsGetEveryMessage(t *testing.T) {
	t.Parallel()
	all := []string{"audit", "billing", "email", "fraud", "search", "stock"}
	r := harness.NewCluster(t, 1).Replicas[0]
	nsqds := []*harness.Nsqd{harness.StartNsqd(t, r.Lookupd), harness.StartNsqd(t, r.Lookupd)}
	admin := harness.StartNsqadmin(t, r.Lookupd)
	backup, file := filepath.Join(t.TempDir(), "registry.snap"), filepath.Join(t.TempDir(), "topics.toml")
	for topic, c := range map[string]struct{ command, channels []string }{
		"undeleted": {[]string{"topic", "undelete", "undeleted"}, all},
		"applied":   {[]string{"apply", "-f", file}, all},
		"restored":  {[]string{"snapshot", "restore", "--topic", "restored", backup}, all},
		"created":   {[]string{"channel", "create", "created", "audit"}, all[:1]},
	} {
		t.Run(topic, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			listed := func() error { return r.HasProducers(topic, nsqds[0].TCP, nsqds[1].TCP) }
			for _, n := range nsqds {
				must(n.Post("/topic/create?topic="+topic, ""))
				for _, channel := range c.channels {
					must(n.Post("/channel/create?topic="+topic+"&channel="+channel, ""))
				}
			}
			harness.Eventually(t, harness.Timeout, func() error {
				if got, err := r.Channels(topic); err != nil || len(got) != len(c.channels) {
					return errors.Join(err, fmt.Errorf("the channels are %q", got))
				}
				return listed()
			})
			r.Lookupctl(t, "snapshot", "save", "--force", backup)
			must(os.WriteFile(file, fmt.Appendf(nil, "topics.%s = ['%s']", topic, strings.Join(all, "', '")), 0o600))
			must(admin.Do(http.MethodDelete, "/api/topics/"+topic, "", nil))

			var published atomic.Int64 // to each nsqd
			ctx, stop := context.WithCancel(t.Context())
			var publisher sync.WaitGroup
			defer func() { stop(); publisher.Wait() }()
			publisher.Go(func() {
				for ; ctx.Err() == nil; published.Add(1) {
					if err := errors.Join(nsqds[0].Publish(topic, "m"), nsqds[1].Publish(topic, "m")); err != nil {
						t.Error(err)
						return
					}
				}
			})
			awaitMessages := func() {
				want := published.Load() + 50
				harness.Eventually(t, harness.Timeout, func() error {
					if got := published.Load(); got < want {
						return fmt.Errorf("%d of %d messages are published", got, want)
					}
					return listed()
				})
			}
			awaitMessages()
			// The command must not rely on being the one that changes the registry.
			r.Lookupctl(t, append(c.command, "--skip-nsqds")...)
			r.Lookupctl(t, c.command...)
			awaitMessages()
			stop()
			publisher.Wait()

			for _, n := range nsqds {
				for _, channel := range c.channels {
					harness.Eventually(t, harness.Timeout, func() error {
						return hasDepth(n, topic, channel, published.Load())
					})
				}
			}
		})
	}
}

// hasDepth checks the number of messages in a channel.
func hasDepth(n *harness.Nsqd, topic, channel string, want int64) error {
	var stats struct {
		Topics []struct{ Channels []struct{ Depth int64 } }
	}
	if err := n.Get("/stats?format=json&topic="+topic+"&channel="+channel, &stats); err != nil {
		return err
	}
	if len(stats.Topics) == 0 || stats.Topics[0].Channels[0].Depth != want {
		return fmt.Errorf("channel %s on %s: %+v, want %d messages", channel, n.TCP, stats.Topics, want)
	}
	return nil
}
