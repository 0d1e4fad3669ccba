package channelcheck

import (
	"fmt"
	"testing"
)

type idleSession struct{ Session }

func (idleSession) Close()  {}
func (idleSession) Detach() {}

func TestConnectedFrom(t *testing.T) {
	c := New(Config{})
	first, second := c.Track("[::ffff:10.0.0.5]:1", idleSession{}), c.Track("10.0.0.5:2", idleSession{})
	for _, step := range []struct {
		end  func()
		want string
	}{
		{func() {}, "[10.0.0.5 10.0.0.5]"},
		{second.Detach, "[10.0.0.5]"},
		{first.Close, "[]"},
	} {
		step.end()
		if got := fmt.Sprint(c.ConnectedFrom()); got != step.want {
			t.Errorf("got %s, want %s", got, step.want)
		}
	}
}
