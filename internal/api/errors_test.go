package api

import "testing"

func TestErrorsHaveAWordForClients(t *testing.T) {
	for err, want := range map[*Error]string{
		ErrNotReady: "NOT_READY", ErrNoLeader: "NO_LEADER", ErrNotCommitted: "NOT_COMMITTED",
		ErrNotReached: "INDEX_NOT_REACHED", ErrOverloaded: "OVERLOADED", ErrTooLarge: "TOO_LARGE",
		ErrClosed: "CLOSED", ErrLeft: "ISOLATED",
	} {
		if err.Message != want || err.Error() == "" || err.Error() == want {
			t.Errorf("message %q, text %q; want %q and a reason", err.Message, err.Error(), want)
		}
	}
}
