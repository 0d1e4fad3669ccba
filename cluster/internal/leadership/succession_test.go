package leadership

import (
	"encoding/json"
	"net/http/httptest"
	"testing"
	"testing/synctest"
)

// Asked whether a leader has exited, a replica probes only another voter.
func TestServeEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := leads(t, "y", "z")
		l.follows(t, "")
		l.Adds("me", "me", nil)
		l.Adds("stranger", "stranger", nil)
		l.Others["y"].Stats.Leader = true
		s := NewSuccession(l.Config)
		for id, want := range map[string]bool{"z": true, "y": false, "me": false, "stranger": false} {
			w := httptest.NewRecorder()
			s.Serve(w, httptest.NewRequest("GET", EndedPath+"?id="+id, nil))
			var r report
			if err := json.Unmarshal(w.Body.Bytes(), &r); err != nil || r.LeaderGone != want {
				t.Errorf("%s: %s, error %v", id, w.Body, err)
			}
		}
		if s.Ended(""); len(s.disconnected) > 0 {
			t.Errorf("without a leader, %q is to be replaced", <-s.disconnected)
		}
	})
}
