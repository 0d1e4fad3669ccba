package httpapi

import (
	"context"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// A peer's list replaces this replica's own, unless the client has chosen a level or waits for an index.
func TestChannelsFromAPeer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		own, peer := newFakeReplica(t), newFakeReplica(t)
		own.apply(t, fsm.CreateChannel("t", "own"))
		own.apply(t, fsm.CreateChannel("unanswered", "own"))
		peer.apply(t, fsm.CreateChannel("t", "peer"))
		s := start(t, Config{
			Replica: own,
			PeerChannels: func(_ context.Context, topic string) *fsm.State {
				if topic != "t" {
					return nil
				}
				return peer.registry.State().Over(own.registry.State())
			},
		})
		for target, channel := range map[string]string{
			"/channels?topic=t":                   "peer",
			"/channels?topic=unanswered":          "own",
			"/channels?topic=t&consistency=local": "own",
			"/channels?topic=t&index=1":           "own",
		} {
			get(t, s, target).expect(t, target, 200, `{"channels":["`+channel+`"]}`)
		}
	})
}
