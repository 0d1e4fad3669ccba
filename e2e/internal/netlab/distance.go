package netlab

import (
	"errors"
	"os"
	"strings"
	"time"
)

// Distance delays every packet to and from the node by the given one-way delay. If two nodes both
// have this delay, each packet between them is delayed twice, so a round trip takes four times the
// delay. Call Distance before starting programs on the node.
func (l *Lab) Distance(n *Node, oneWay time.Duration) error {
	port := "port" + strings.TrimPrefix(n.IP, subnet)
	// Deleting one end of a veth pair deletes the other too.
	if err := ip("-n", n.namespace, "link", "delete", "eth0"); err != nil {
		return err
	}
	near, err1 := tap(n.namespace, "eth0")
	far, err2 := tap(l.hub, port)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	// Close stops the relays by closing these files.
	n.taps = []*os.File{near, far}
	go relay(near, far, oneWay)
	go relay(far, near, oneWay)
	return errors.Join(ip("-n", n.namespace, "link", "set", "eth0", "address", n.mac), n.connect(l.hub, port))
}

// frame is an Ethernet frame in flight.
type frame struct {
	data []byte
	due  time.Time
}

// relay forwards frames after a delay, until one of the interfaces is closed.
func relay(from, to *os.File, after time.Duration) {
	const (
		// This is the size of the read buffer, which must exceed the MTU of 1500 bytes.
		largest = 2048
		// This is the maximum queue length. Further frames are dropped, as in a router.
		most = 4096
	)
	frames := make(chan frame, most)
	defer close(frames)
	go deliver(frames, to)
	for buf := make([]byte, largest); ; {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		select {
		case frames <- frame{append([]byte(nil), buf[:n]...), time.Now().Add(after)}:
		default:
		}
	}
}

func deliver(frames <-chan frame, to *os.File) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for f := range frames {
		timer.Reset(time.Until(f.due))
		<-timer.C
		// Write fails while the interface is down.
		_, _ = to.Write(f.data)
	}
}
