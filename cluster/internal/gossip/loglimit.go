package gossip

import (
	"bytes"
	"io"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// logLimiter rate-limits memberlist's log. It allows one line per minute for each remote host
// (which covers port scans), for each kind of ignored node update, and for each kind of failed
// send. Other lines are not limited.
type logLimiter struct {
	to    io.Writer
	lines logging.Repeats

	// If decryptFailures is not nil, it counts the lines about messages that could not be
	// decrypted.
	decryptFailures *atomic.Uint64
	// sawUnsigned is set once a line about errUnsigned has been passed on.
	sawUnsigned atomic.Bool
	// sawMixedEncryption is set once a line that matches aboutMixedEncryption has been passed on.
	sawMixedEncryption atomic.Bool
}

// fromAddress matches the remote host in lines about a connection or packet (logging.go in
// memberlist).
var fromAddress = regexp.MustCompile(`from=(\S+):\d+`)

// aboutNode matches lines about claims that memberlist ignores or refutes (state.go in memberlist).
var aboutNode = regexp.MustCompile(`[Ii]gnoring (an )?alive message|Refuting an? \w+ message|Conflicting address`)

// aboutSending matches lines about failed sends, which memberlist logs for every probe (state.go in
// memberlist).
var aboutSending = regexp.MustCompile(
	`Failed to send( indirect)?( UDP)? \w+|Failed fallback TCP ping|Push/Pull with|Was able to connect to`)

// aboutKey matches lines about messages that were encrypted with a wrong key or not at all (net.go
// in memberlist). memberlist has no metric for such messages.
var aboutKey = regexp.MustCompile(`could decrypt the message|Decrypt packet failed|state is (not )?encrypted`)

// aboutMixedEncryption matches lines about a message from a node that encrypts gossip while this one
// does not, or the reverse. Without a key, memberlist mistakes an encrypted packet for an indirect
// ping.
var aboutMixedEncryption = regexp.MustCompile(`state is (not )?encrypted|Failed to decode indirect ping|` +
	`Decrypt packet failed: ([Uu]nsupported encryption version|[Pp]ayload is too small)`)

// Write implements io.Writer.
func (l *logLimiter) Write(line []byte) (int, error) {
	if l.decryptFailures != nil && aboutKey.Match(line) {
		l.decryptFailures.Add(1)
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
	// Every new cluster sees one unsigned announcement, which was sent just before signatures
	// became required. Warn only from the second unsigned announcement on.
	if bytes.Contains(line, []byte(errUnsigned.Error())) && !l.sawUnsigned.Swap(true) {
		line = bytes.Replace(line, []byte("[WARN]"), []byte("[INFO]"), 1)
	}
	// The replicas of a new cluster with mTLS install their first gossip key a moment apart, so one
	// mismatch in encryption is normal. Log an error only from the second mismatch on.
	if aboutMixedEncryption.Match(line) && !l.sawMixedEncryption.Swap(true) {
		line = bytes.Replace(line, []byte("[ERR]"), []byte("[INFO]"), 1)
	}
	return l.to.Write(line)
}
