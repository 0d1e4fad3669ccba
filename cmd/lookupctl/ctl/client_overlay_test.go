package ctl

import (
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestReadFromAViewWarns(t *testing.T) {
	a := serve(t, routes{"GET /topics": func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Raftlookup-Overlay", "true")
		w.Header().Set("X-Raftlookup-Last-Contact", "-1")
		ok(`{"topics":["orders"]}`)(w, r)
	}})
	lookupctl(t, a, "topics").want(t, 0, "orders\n", "lookupctl: warning: http://a cannot commit changes, so this "+
		"is its own view, which may differ from the cluster's; see 'lookupctl status'\n")
}

// A later replica's error must not hide that the write has changed a view.
func TestWriteThatOnlyChangedAView(t *testing.T) {
	const create = "POST /topic/create"
	a := serve(t, routes{create: reply(503, `{"message":"NOT_COMMITTED","reason":"`+api.ErrLocalOnly.Error()+`"}`)})
	b := serve(t, routes{create: reply(503, `{"message":"CLOSED"}`)})
	r := &run{names: []string{a.host(), "a"}}
	r.do(t, "--addr", a.URL+","+b.URL, "topic", "create", "t")
	r.want(t, 1, "", "lookupctl: http://a returned NOT_COMMITTED: "+api.ErrLocalOnly.Error()+"\n")
}

func TestWriteAvoidsAReplicaThatCannotCommit(t *testing.T) {
	const failing = `{"id":"1","leader":"r1","summary":{"title":"-"},"commit":{"state":"failing"}`
	replica := func(status string) *fake {
		return serve(t, routes{"GET /cluster/status": ok(status), "POST /topic/create": ok("")})
	}
	overlay, troubled := replica(failing+`,"registry":{"overlay":true}}`), replica(failing+`}`)
	healthy := replica(statusJSON)
	create := func(addrs string) *run { return (&run{}).do(t, "--addr", addrs, "topic", "create", "t") }
	if r := create(overlay.URL); r.code != 1 || !strings.Contains(r.stderr.String(), "the change was not sent") {
		t.Errorf("exit code %d, %s", r.code, &r.stderr)
	}
	create(overlay.URL + "," + troubled.URL + "," + healthy.URL)
	if len(troubled.asked("POST")) > 0 || len(healthy.asked("POST")) != 1 {
		t.Error("the write did not go to the healthy replica")
	}
	// A replica that would queue the write is the last resort.
	if r := create(troubled.URL + "," + overlay.URL); r.code != 0 || len(overlay.asked("POST")) > 0 {
		t.Errorf("exit code %d, %s", r.code, &r.stderr)
	}
}
