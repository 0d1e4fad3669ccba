package platform

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestPeerIn(t *testing.T) {
	const established = 1
	for name, c := range map[string]struct {
		info unix.TCPInfo
		want Peer
	}{
		"all acknowledged":    {unix.TCPInfo{State: established}, Peer{}},
		"and the peer closed": {unix.TCPInfo{State: tcpCloseWait}, Peer{Closed: true}},
		"sent":                {unix.TCPInfo{State: established, Unacked: 1}, Peer{Pending: true}},
		"not sent":            {unix.TCPInfo{State: established, Notsent_bytes: 1}, Peer{Pending: true}},
		"idle":                {unix.TCPInfo{Last_data_recv: 9000, Last_ack_recv: 1000}, Peer{Silence: time.Second}},
		"reset":               {unix.TCPInfo{State: tcpClose}, Peer{Closed: true, Reset: true}},
	} {
		if got := peerIn(&c.info); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
