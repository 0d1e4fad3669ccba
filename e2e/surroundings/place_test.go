package surroundings

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// TestBareStart starts a replica as a unit for nsqlookupd does: without flags, in the root
// directory, as a user who can write nowhere, beside an nsqd that uses the ports for replicas. It
// serves that nsqd, and says what it lacks.
func TestBareStart(t *testing.T) {
	f := harness.NewFleet(t, 1)
	r, programs := f.Replicas[0], f.Programs()
	if err := os.Chmod(filepath.Dir(programs.Raftlookupd), 0o711); err != nil { // so that the other user can run it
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
		answer, err := client.Post("http://"+r.IP+":4163/topic/create?topic=orders", "", nil)
		if err != nil {
			return err
		}
		return errors.Join(answer.Body.Close(),
			map[bool]error{true: fmt.Errorf("nsqd: %s", answer.Status)}[answer.StatusCode != http.StatusOK])
	}
	if _, err := fleet.Until(t.Context(), patience, create); err != nil {
		t.Fatal(err)
	}
	const asNobody = `cd / && exec setpriv --reuid 65534 --regid 65534 --clear-groups "$0"`
	if r.Process, err = r.Node.Start("raftlookupd", "sh", "-c", asNobody, programs.Raftlookupd); err != nil {
		t.Fatal(err)
	}
	if _, err := fleet.Until(t.Context(), patience, func() error {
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
	log := r.Process.Tail(100000) // most lines are requests
	for _, text := range []string{"a restart forgets it", "no other replica can join this one"} {
		if !strings.Contains(log, text) {
			t.Errorf("the log lacks %q", text)
		}
	}
	if code, err := r.Process.Stop(t.Context()); code != 0 || err != nil {
		t.Errorf("the end: %d %v", code, err)
	}
}
