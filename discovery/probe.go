package discovery

import (
	"context"
	"io"
	"net"
	"time"
)

const (
	// probeTimeout is how long a probe waits for an nsqd.
	probeTimeout = 15 * time.Second
	// identify is the magic of nsqd's TCP protocol, and an IDENTIFY with an empty object. nsqd responds
	// to it even if it requires TLS or AUTH.
	identify = "  V2IDENTIFY\n\x00\x00\x00\x02{}"
)

// nsqdHangs reports whether an nsqd stays silent, or is slow to fail, as a dead machine on the local
// network is. One that fails at once is left to the consumer, which may reach it by other means.
func nsqdHangs(ctx context.Context, address string) bool {
	began := time.Now()
	hangs := probe(ctx, address) != nil && time.Since(began) >= hangTime
	// If this nsqd has just resumed, so may that of the hung call. Let that call end first.
	sleep(ctx, hangTime)
	return hangs
}

func probe(ctx context.Context, address string) error {
	deadline := time.Now().Add(probeTimeout)
	conn, err := (&net.Dialer{Deadline: deadline}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, identify); err != nil {
		return err
	}
	// Read the whole response, because nsqd logs an error if the connection is reset.
	_, err = conn.Read(make([]byte, 256))
	return err
}
