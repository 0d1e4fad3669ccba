package gossip

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// Lines about the same remote host are limited to one per minute, as are lines about each kind of
// ignored claim and each kind of failed send.
func TestLogLimit(t *testing.T) {
	var out strings.Builder
	log := logLimiter{to: &out, lines: logging.Repeats{Every: time.Minute}}
	for _, line := range []string{"[DEBUG] memberlist: Stream connection from=10.0.0.9:1000",
		"[ERR] memberlist: no message from=10.0.0.9:1000",
		"[DEBUG] memberlist: Stream connection from=10.0.0.9:1001", "[ERR] memberlist: no message from=10.0.0.9:1001",
		"[ERR] memberlist: no message from=[fd00::9]:1000", "[INFO] memberlist: without an address",
		"[WARN] memberlist: ignoring alive message for 'a-1': no",
		"[WARN] memberlist: ignoring alive message for 'b-1': no",
		"[ERR] memberlist: Failed to send UDP ping: no route", "[ERR] memberlist: Failed to send UDP ping: no route",
		"[ERR] memberlist: Failed to send UDP compound ping and suspect message to 10.0.0.9:1: no route",
		"[ERR] memberlist: Failed to send gossip to 10.0.0.9:1: no route",
		"[ERR] memberlist: Failed fallback TCP ping: timeout 1s: no route",
		"[ERR] memberlist: Failed fallback TCP ping: timeout 1s: no route"} {
		if n, err := log.Write([]byte(line + "\n")); n != len(line)+1 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
	}
	if got := out.String(); strings.Count(got, "no message") != 2 || strings.Count(got, "Stream") != 2 ||
		strings.Count(got, "ignoring") != 1 || strings.Count(got, "no route") != 4 ||
		!strings.Contains(got, "without") {
		t.Error(got)
	}
}

// Replicas install their first gossip key a moment apart, so only a lasting mismatch is an error.
func TestFirstUnencryptedMessageIsNoError(t *testing.T) {
	var out strings.Builder
	log := logLimiter{to: &out}
	line := " memberlist: failed to receive: encryption is configured but remote state is not encrypted\n"
	for range 2 {
		_, _ = io.WriteString(&log, "[ERR]"+line)
	}
	if want := "[INFO]" + line + "[ERR]" + line; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

// Every new cluster sees one unsigned announcement, which was sent just before signatures became required.
func TestFirstUnsignedAnnouncementIsNoWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := logLimiter{to: &out, lines: logging.Repeats{Every: time.Minute}}
		line := " memberlist: ignoring alive message for 'a-1': " + errUnsigned.Error() + "\n"
		for range 2 {
			_, _ = io.WriteString(&log, "[WARN]"+line)
			time.Sleep(time.Minute)
		}
		if want := "[INFO]" + line + "[WARN]" + line; out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	})
}
