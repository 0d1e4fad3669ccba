package servers

import (
	"context"
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// Quorum returns how many of the given number of voters form a majority.
func Quorum(voters int) int { return voters/2 + 1 }

// CheckQuorumWithout returns an error unless the cluster could commit without the given server. The
// check probes the other voters, as CheckMajority does.
func (c *Configuration) CheckQuorumWithout(ctx context.Context, id string) error {
	rest := c.Voters()
	delete(rest, id)
	_, err := c.CheckMajority(ctx, rest)
	return err
}

// CheckMajority probes the given voters, and returns the IDs of the ones that respond. The error is
// set if fewer than a majority respond. CheckMajority blocks until every probe has returned.
func (c *Configuration) CheckMajority(
	ctx context.Context,
	voters map[string]bool,
) (answering map[string]bool, err error) {
	answering = await.AnswersOf(slices.Collect(maps.Keys(voters)), func(id string) (bool, error) {
		if id == c.own {
			return true, nil
		}
		_, err := c.asker.Stats(ctx, id)
		return true, err
	})
	return answering, checkMajority(len(voters), len(answering))
}

// checkMajority returns a permanent error if fewer than a majority of the voters responded.
func checkMajority(voters, answering int) error {
	need := Quorum(voters)
	if answering >= need {
		return nil
	}
	return api.Errorf(api.ErrRefused,
		"the change would leave %d voters, but only %d are responding and a quorum needs %d: "+
			"restart the others first, or remove the dead ones (lookupctl remove)", voters, answering, need)
}
