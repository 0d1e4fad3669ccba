package environments

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestBareStart starts a replica the way an existing nsqlookupd unit would: without flags, in /, as
// a user with no writable directory, and next to an nsqd that occupies the cluster ports. It must
// serve that nsqd and report both limitations.
func TestBareStart(t *testing.T) {
	f := harness.NewFleet(t, 1)
	r, programs := f.Replicas[0], f.Programs()
	// Let the unprivileged user run the binary.
	if err := os.Chmod(filepath.Dir(programs.Raftlookupd), 0o711); err != nil {
		t.Fatal(err)
	}
	_, err := r.Node.Start("nsqd", programs.Nsqd, "-tcp-address", "0.0.0.0:4162", "-http-address",
		"0.0.0.0:4163", "-data-path", r.Dir,
		"-broadcast-address", r.IP, "-lookupd-tcp-address", "127.0.0.1:4160")
	if err != nil {
		t.Fatal(err)
	}
	client := f.Lab.Client(5 * time.Second)
	defer client.CloseIdleConnections()
	create := func() error {
		response, err := client.Post("http://"+r.IP+":4163/topic/create?topic=orders", "", nil)
		if err != nil {
			return err
		}
		return errors.Join(response.Body.Close(),
			map[bool]error{true: fmt.Errorf("nsqd: %s", response.Status)}[response.StatusCode != http.StatusOK])
	}
	if _, err := fleet.Until(t.Context(), stepTimeout, create); err != nil {
		t.Fatal(err)
	}
	const asNobody = `cd / && exec setpriv --reuid 65534 --regid 65534 --clear-groups "$0"`
	if r.Process, err = r.Node.Start("raftlookupd", "sh", "-c", asNobody, programs.Raftlookupd); err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Until(t.Context(), stepTimeout, func() error {
		return listed(t.Context(), f, "orders")
	}); err != nil {
		t.Fatal(err)
	}
	status, err := r.Get(t.Context(), "/cluster/status")
	for _, kind := range []string{"temporary_data_path", "closed_cluster_ports"} {
		if err != nil || !strings.Contains(string(status.Body), `"kind":"`+kind+`"`) {
			t.Errorf("no finding %s: %v %s", kind, err, status.Body)
		}
	}
	log := r.Process.Tail(100000) // most lines are HTTP requests
	for _, text := range []string{"it will be lost on restart", "no other replica can join this one"} {
		if !strings.Contains(log, text) {
			t.Errorf("the log does not contain %q", text)
		}
	}
	if code, err := r.Process.Stop(t.Context()); code != 0 || err != nil {
		t.Errorf("the end: %d %v", code, err)
	}
}
