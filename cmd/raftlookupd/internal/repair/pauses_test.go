package repair

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestPauseFollowsTheHostnameWhenAnotherNsqdGetsTheAddress(t *testing.T) {
	nsqd := func(hostname, address string) fsm.ProducerInfo {
		return fsm.ProducerInfo{Hostname: hostname, BroadcastAddress: address, TCPPort: 4150}
	}
	moved := &session{nsqd: nsqd("nsqd-0", "10.0.0.2"), opened: time.Unix(1, 0)}
	successor := &session{nsqd: nsqd("nsqd-1", "10.0.0.1"), opened: time.Unix(2, 0)}
	r := New(Config{})
	r.sessions[moved], r.sessions[successor] = true, true
	pause := fsm.NewPause("id", "orders", nsqd("nsqd-0", "10.0.0.1"))
	if got := r.sessionOf(newFacts(fsm.New().State()), pause); got != moved {
		t.Errorf("the pause is looked for on %+v", got)
	}
}
