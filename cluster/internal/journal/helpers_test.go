package journal

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// topicChange returns a change that differs for each n.
func topicChange(n int) fsm.Change { return fsm.CreateTopic(fmt.Sprintf("t%d", n)) }

func mustAppend(t testing.TB, j *Journal, c fsm.Change, owner Completer) uint64 {
	t.Helper()
	n, err := j.Append(c, owner)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func ok(uint64) error { return nil }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// owner records the results of its changes.
type owner struct{ told []string }

func (o *owner) Complete(number uint64, result error) {
	o.told = append(o.told, fmt.Sprintf("%d:%v", number, result))
}

func nsqd(n int) fsm.ProducerInfo {
	return fsm.ProducerInfo{
		RemoteAddress:    fmt.Sprintf("10.0.0.1:%d", 50000+n),
		Hostname:         "h",
		BroadcastAddress: fmt.Sprintf("nsqd-%d", n),
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}
}

// largeNsqd returns an info with the longest strings that nsqlookupd accepts.
func largeNsqd(n int) fsm.ProducerInfo {
	info := nsqd(n)
	info.Hostname = strings.Repeat("h", 60<<10)
	return info
}
