package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/discovery"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// A replica reads its networks file, and rereads it after a change. Watch streams translate
// addresses just as lookups do.
func TestNetworksFile(t *testing.T) {
	c := testConfig(t, "r1")
	c.Security.NetworksFile = filepath.Join(t.TempDir(), "networks.toml")
	if err := New(c, discard).Run(t.Context()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without its file: %v", err)
	}
	write := func(host string) {
		text := fmt.Sprintf("[\"127.0.0.0/8\".addresses]\n\"nsqd:4150\" = \"%s:14150\"\n", host)
		if err := os.WriteFile(c.Security.NetworksFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("one")
	r := start(t, c)
	n, _ := r.identified(4150)
	n.ok("REGISTER t")
	r.awaitApplied()
	if _, body := r.get("/lookup?topic=t"); !strings.Contains(body, `"broadcast_address":"one","tcp_port":14150`) {
		t.Errorf("lookup: %s", body)
	}
	d, err := discovery.New(discovery.Config{Addresses: []string{r.Addresses().HTTP}, Topic: "t"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended, consumer := make(chan error, 1), make(dialed, 1)
	go func() { ended <- d.Run(ctx, consumer) }()
	if address := <-consumer; address != "one:14150" {
		t.Errorf("a stream sends consumers to %s", address)
	}
	stop()
	<-ended

	write("two")
	r.Reload()
	eventually.True(t, soon, "new addresses", func() error {
		if _, body := r.get("/lookup?topic=t"); !strings.Contains(body, `"broadcast_address":"two"`) {
			return errors.New(body)
		}
		return nil
	})
}
