package diag

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestConditionsExpireAndClear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var conditions Conditions
		conditions.Set(Condition{Kind: "a", Subject: "kept"})
		conditions.Set(Condition{Kind: "a", Subject: "cleared"})
		conditions.SetFor(Condition{Kind: "b"}, time.Minute)
		conditions.Clear("a", "cleared")
		if active := conditions.Active(); len(active) != 2 {
			t.Errorf("before the expiry: %+v", active)
		}
		time.Sleep(time.Minute)
		if active := conditions.Active(); len(active) != 1 || active[0].Subject != "kept" {
			t.Errorf("after the expiry: %+v", active)
		}
	})
}

func TestConditionsFitInAReport(t *testing.T) {
	var conditions Conditions
	for i := range 100 {
		long := strings.Repeat("é", 5000)
		conditions.Set(Condition{Kind: "a", Severity: api.Warning, Subject: strconv.Itoa(i), What: long})
	}
	conditions.Set(Condition{Kind: "z", Severity: api.Problem})
	active := conditions.Active()
	encoded, err := json.Marshal(active)
	if err != nil || len(encoded) > maxConditionsSize+100 || len(active) < 2 || active[0].Kind != "z" {
		t.Errorf("%d conditions in %d bytes, error %v", len(active), len(encoded), err)
	}
}
