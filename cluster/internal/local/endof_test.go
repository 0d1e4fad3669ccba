package local

import (
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

func TestEndOf(t *testing.T) {
	for f, want := range map[EndFacts]fsm.Kind{
		{}:                             fsm.KindCloseSession,
		{Alone: true}:                  fsm.KindCloseSession,
		{Partial: true, Alone: true}:   fsm.KindDetach,
		{Leaving: true}:                fsm.KindDetach,
		{Paused: true}:                 fsm.KindDetach,
		{Unready: true, Lost: true}:    fsm.KindCloseSession,
		{Partial: true}:                fsm.KindCloseSession,
		{Partial: true, Unready: true}: fsm.KindDetach,
		{Partial: true, Lost: true}:    fsm.KindDetach,
	} {
		if got := EndOf(f); got != want {
			t.Errorf("%+v: got %v, want %v", f, got, want)
		}
	}
}

func TestRecentWindow(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{
		50 * time.Millisecond: time.Second,
		time.Second:           2 * time.Second,
	} {
		if got := RecentWindow(timeout); got != want {
			t.Errorf("%s: got %s, want %s", timeout, got, want)
		}
	}
}
