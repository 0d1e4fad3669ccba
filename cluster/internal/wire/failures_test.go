package wire

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"syscall"
	"testing"
	"time"
)

// A call measures its round trip.
func TestCallsMeasureRoundTrips(t *testing.T) {
	p := NewPort(listenTCP(t), identity0{"other", "c"}, slog.New(slog.DiscardHandler))
	p.Handle[KindCall] = func(c net.Conn, _ Peer) {
		defer func() { _ = c.Close() }()
		for r := bufio.NewReader(c); ; {
			if _, err := http.ReadRequest(r); err != nil {
				return
			}
			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
		}
	}
	p.Serve()
	dials := NewPort(noListener{}, identity0{"me", "c"}, slog.New(slog.DiscardHandler))
	t.Cleanup(func() { p.HangUp(); dials.Drop(); p.Wait(); dials.Wait() })
	dials.Book.AddAddress("other", p.Listener.Addr().String())
	caller := NewClient(dials)
	if known := dials.Book.RoundTrip("other"); known != 0 {
		t.Errorf("without a call it is %s", known)
	}
	begun := time.Now()
	if _, err := caller.Stats(t.Context(), "other"); err != nil {
		t.Fatal(err)
	}
	if took, is := time.Since(begun), dials.Book.RoundTrip("other"); is <= 0 || is > took {
		t.Errorf("a call that took %s has a round trip of %s", took, is)
	}
}

func TestIsAbsent(t *testing.T) {
	for want, errs := range map[bool][]error{
		true: {fmt.Errorf("greet: %w", greetingAnswer{Reason: "no", Another: true}.err())},
		false: {nil, ErrCut, syscall.EHOSTUNREACH, greetingAnswer{Reason: "no"}.err(),
			greetingAnswer{Reason: "old", History: true}.err(),
			errors.New("timeout")},
	} {
		for _, err := range errs {
			if isNotThere(err) != want {
				t.Errorf("%v: %v", err, !want)
			}
		}
	}
}
