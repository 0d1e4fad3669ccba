package httpapi

import (
	"context"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestReadinessWithFaultTolerance(t *testing.T) {
	const degraded = `{"message":"3 of 4 voters are healthy, so the cluster tolerates 0 more failures"}`
	for _, c := range []struct {
		voting            api.Voting
		query, code, body string
	}{
		{api.Voting{Voters: 3, Able: 3, Needed: 2, MayFail: 1}, "?tolerate=1", "200", "OK"},
		{api.Voting{Voters: 4, Able: 3, Needed: 3}, "?tolerate=1", "503", degraded},
		{api.Voting{Voters: 4, Able: 3, Needed: 3}, "?tolerate=0", "200", "OK"},
		{api.Voting{Voters: 4, Able: 3, Needed: 3}, "", "200", "OK"},
		{api.Voting{}, "?tolerate=-1", "400", `{"message":"INVALID_ARG_TOLERATE"}`},
		{api.Voting{}, "?tolerate=yes", "400", `{"message":"INVALID_ARG_TOLERATE"}`},
	} {
		replica := newFakeReplica(t)
		replica.status = func(context.Context) api.Status {
			return api.Status{Leader: "r1", Verdict: api.Verdict{Voting: c.voting}}
		}
		expectResponse(t, start(t, Config{Replica: replica}), "GET /readyz"+c.query, c.code, c.body)
	}
}
