package storage

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
)

func TestPhases(t *testing.T) {
	may := map[Phase]string{
		New:      "joining forming admitted",
		Joining:  "joining forming admitted",
		Forming:  "joining forming admitted member leaving",
		Admitted: "admitted member leaving",
		Member:   "member leaving",
		Leaving:  "leaving joining",
	}
	for from := New; from <= Leaving; from++ {
		for to := New; to <= Leaving; to++ {
			d, err := OpenDataPath(t.TempDir(), "r", false)
			if err != nil {
				t.Fatal(err)
			}
			d.current.Phase = from
			err = d.Enter(to, func(me *Identity) { me.Cluster = "c" })
			allowed := slices.Contains(strings.Fields(may[from]), to.String())
			if (err == nil) != allowed || (d.Identity().Cluster == "c") != allowed ||
				(d.Identity().Phase == to) != (allowed || from == to) {
				t.Errorf("from %s to %s: %v, then %+v", from, to, err, d.Identity())
			}
			d.Close()
		}
	}
}

// Release 0.1.0 reads and writes these files too.
func TestPhasesInAFile(t *testing.T) {
	for file, want := range map[string]Phase{
		`"cluster_id":"","bootstrapped":false`:                              New,
		`"cluster_id":"","bootstrapped":false,"joins":true`:                 Joining,
		`"cluster_id":"c","bootstrapped":false,"forming":true`:              Forming,
		`"cluster_id":"c","bootstrapped":false,"forming":true,"joins":true`: Forming,
		`"cluster_id":"c","bootstrapped":false,"joins":true`:                Admitted,
		`"cluster_id":"c","bootstrapped":true,"forming":true`:               Member,
		`"cluster_id":"c","bootstrapped":true,"joins":true`:                 Member,
		`"cluster_id":"c","bootstrapped":true,"joins":true,"reset":true`:    Leaving,
	} {
		var is, again Identity
		if err := json.Unmarshal([]byte(`{"format":1,"id":"i","name":"n",`+file+`}`), &is); err != nil ||
			is.Phase != want || is.ID != "i" {
			t.Errorf("%s is %+v, %v, want %s", file, is, err, want)
		}
		raw, err := json.Marshal(is)
		if err == nil {
			err = json.Unmarshal(raw, &again)
		}
		if err != nil || again.Phase != want || !strings.Contains(string(raw), `"bootstrapped":`) {
			t.Errorf("%s is written %s, %v", file, raw, err)
		}
	}
}
