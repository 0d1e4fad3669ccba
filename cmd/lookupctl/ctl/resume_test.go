package ctl

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestResumeSaysWhatToDoIfNoPausesAreRecorded(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{"GET " + api.PausesPath: reply(404, `{"message":"NOT_FOUND"}`)})
		r := lookupctl(t, a, "topic", "resume", "t")
		if r.code != 1 || !strings.Contains(r.stderr.String(), "unpause") {
			t.Errorf("exit code %d: %s", r.code, &r.stderr)
		}
	})
}
