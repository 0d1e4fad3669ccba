package daemon

import (
	"net/http"
	"strings"
	"testing"
)

// A snapshot can be restored in its own cluster and in another one.
func TestSnapshotAndRestore(t *testing.T) {
	r := start(t, testConfig(t, "r1"))
	n, _ := r.identified(4150)
	n.ok("REGISTER live channel")
	r.post("/channel/create?topic=made&channel=c")
	code, file := r.get("/cluster/snapshot")
	if code != http.StatusOK || !strings.HasPrefix(file, "raftlookupd-snapshot 1\n") {
		t.Fatalf("%d %.100q", code, file)
	}
	r.post("/topic/delete?topic=made")
	r.post("/topic/create?topic=surplus")
	code, body := r.send("/cluster/restore", file)
	want := `{"message":"RESTORED","topics_created":1,"channels_created":1,"topics_removed":1,"channels_removed":0,` +
		`"topics_kept":0,"channels_kept":0,"index":`
	if code != http.StatusOK || !strings.HasPrefix(body, want) {
		t.Errorf("%d %s", code, body)
	}
	if _, topics := r.get("/topics"); topics != `{"topics":["live","made"]}` || !r.lists("live", 4150) {
		t.Errorf("topics %s", topics)
	}

	other := start(t, testConfig(t, "r1"))
	for _, c := range []struct {
		path, file string
		code       int
		message    string
	}{
		{"/cluster/restore", file, 409, "FOREIGN_SNAPSHOT"},
		{"/cluster/restore?force=true", file[:len(file)-1], 400, "BAD_SNAPSHOT"},
		{"/cluster/restore", "", 400, "BAD_SNAPSHOT"},
		{"/cluster/restore", strings.Replace(file, "snapshot 1\n", "snapshot 2\n", 1), 400, "BAD_SNAPSHOT"},
	} {
		code, body := other.send(c.path, c.file)
		if code != c.code || !strings.HasPrefix(body, `{"message":"`+c.message+`","reason":"nothing was restored`) {
			t.Errorf("%s: %d %s", c.path, code, body)
		}
	}
	if _, topics := other.get("/topics"); topics != `{"topics":[]}` {
		t.Errorf("rejected restores changed the topics to %s", topics)
	}
	if code, body := other.send("/cluster/restore?force=true", file); code != http.StatusOK {
		t.Errorf("%d %s", code, body)
	}
	if _, topics := other.get("/topics"); topics != `{"topics":["live","made"]}` || other.lists("live", 4150) {
		t.Errorf("topics %s of another cluster", topics)
	}
}
