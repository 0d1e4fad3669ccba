package gossip

import (
	"bytes"
	"io"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// limitedLines limits the log lines of memberlist. Of the lines about one remote address, as of a
// port scan, it passes on the first, and then one a minute. So it does for each kind of line about
// a node that others describe wrongly, and for each kind of message that cannot be sent.
type limitedLines struct {
	to    io.Writer
	lines logging.Repeats

	undecrypted *atomic.Uint64 // counts the lines about messages that cannot be decrypted; nil for none
}

// fromAddress matches the host in the lines about a connection or packet (logging.go of memberlist).
var fromAddress = regexp.MustCompile(`from=(\S+):\d+`)

// aboutNode matches the lines about messages that memberlist does not believe (its state.go).
var aboutNode = regexp.MustCompile(`[Ii]gnoring (an )?alive message|Refuting an? \w+ message|Conflicting address`)

// aboutSending matches the lines about messages that fail, such as probes, of which each would give one (its state.go).
var aboutSending = regexp.MustCompile(
	`Failed to send( indirect)?( UDP)? \w+|Failed fallback TCP ping|Push/Pull with|Was able to connect to`)

// aboutKey matches the lines about messages that have a wrong key or none (net.go of memberlist,
// which counts them nowhere).
var aboutKey = regexp.MustCompile(`could decrypt the message|Decrypt packet failed|state is (not )?encrypted`)

// Write implements io.Writer.
func (l *limitedLines) Write(line []byte) (int, error) {
	if l.undecrypted != nil && aboutKey.Match(line) {
		l.undecrypted.Add(1)
	}
	key := aboutNode.Find(line)
	if key == nil {
		key = aboutSending.Find(line)
	}
	if from := fromAddress.FindSubmatch(line); from != nil && !bytes.HasPrefix(line, []byte("[DEBUG]")) {
		key = from[1]
	}
	if key != nil {
		if _, ok := l.lines.Pass(time.Now(), string(key)); !ok {
			return len(line), nil
		}
	}
	return l.to.Write(line)
}
