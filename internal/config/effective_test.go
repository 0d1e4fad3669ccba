package config

import (
	"io"
	"reflect"
	"strings"
	"testing"
)

// TestEffective checks that parsing the printed settings yields the original configuration.
func TestEffective(t *testing.T) {
	path := file(t, "join = [\"a\", \"b\"]\nreplica_grace = 90000")
	c, err := Parse([]string{"-config", path, "-log-prefix=a\"\\\x1b\t\u007fé ", "-tls-cert=c",
		"-tls-key=k", "--tls-required"}, []string{"RAFTLOOKUPD_RAFT_TIMEOUT=1s"}, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	text := c.Effective()
	for _, want := range []string{
		"\njoin = [\"a\", \"b\"] # " + path + ", line 1: join\n",
		"\nreplica_grace = \"1m30s\" # " + path + ", line 2: replica_grace\n",
		"\nraft_timeout = \"1s\" # RAFTLOOKUPD_RAFT_TIMEOUT\n", "\ntls_required = \"true\" # --tls-required\n",
		"\n# tcp_address = \"0.0.0.0:4160\"\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	again, err := Parse([]string{"-config", file(t, text)}, nil, io.Discard)
	if err != nil || len(again.Log.Warnings) > 0 {
		t.Fatalf("%v, %q", err, again.Log.Warnings)
	}
	for name := range c.given {
		if name != "config" && !again.Given(name) {
			t.Errorf("%s is not given any more", name)
		}
	}
	c.given, again.given, c.Log.Warnings = nil, nil, nil
	if !reflect.DeepEqual(c, again) {
		t.Errorf("got  %+v\nwant %+v", again, c)
	}
}
