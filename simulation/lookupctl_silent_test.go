package simulation_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/simulation"
)

func TestSilentAddressesCostLookupctlLittle(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		flags, files := tlsFlags(w)
		trust, err := certs.Files{CA: files.CA}.Client()
		w.Must(err)
		c := w.AddCluster("r", 3, flags...)
		for _, r := range c {
			r.TLS = trust
			w.Must(r.Start())
		}
		w.Await("the cluster forms", c.Healthy)
		off, hung := w.AddMachine("off"), w.AddMachine("hung")
		off.PowerOff()
		_, err = hung.Host().Listen("tcp", ":4161") // The kernel accepts connections, and nothing reads them.
		w.Must(err)
		w.AddMachine("refuses")

		expect := func(addresses, command string, limit time.Duration) {
			began := time.Now()
			args := append([]string{"--cacert", files.CA, "--addr", addresses}, strings.Fields(command)...)
			if _, err := w.Lookupctl(w.Operator, args...); err != nil || time.Since(began) > limit {
				w.Errorf("%s at %s took %s: %v", command, addresses, time.Since(began), err)
			}
		}
		for _, addresses := range []string{"off,r1,r2", "hung,r1", "off,hung,refuses,r1", "refuses,off,r1"} {
			backup := "snapshot save " + filepath.Join(w.TempDir(), "backup")
			for _, command := range []string{"topics", "members", "verify", "export", "topic create t", backup} {
				expect(addresses, command, time.Second/2)
			}
			expect(addresses, "doctor", 3*time.Second)
		}

		w.Net.SetName("r3", off.Addr().String(), c[2].Machine.Addr().String())
		expect("r3", "topics", time.Second/2)
	})
}
