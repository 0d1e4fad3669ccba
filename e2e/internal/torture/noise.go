package torture

import (
	"os"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// noteAbsences records the periods during which the watcher found an expected nsqd missing from a
// listing. It converts their times to the run's clock.
func (r *run) noteAbsences(saw fleet.Sightings) {
	offset := saw.Start.Sub(r.begin)
	for _, a := range saw.Absences {
		r.out.Add(history.Absence{
			Nsqd:          a.Nsqd,
			Knows:         r.replicasOf[a.Nsqd],
			Shared:        a.Nsqd == r.sharedAddressNsqd,
			Replica:       a.Replica,
			Listing:       a.Listing,
			Start:         offset + a.After,
			Length:        a.Length,
			BeforeCatchUp: a.BeforeCatchUp,
		})
	}
}

// noteNoises records the lines in the replicas' logs that report a failure or leak a secret.
func (r *run) noteNoises() {
	for _, replica := range r.scene.All() {
		replica.KeepKeys()
	}
	for _, replica := range r.scene.All() {
		log, err := os.ReadFile(replica.Process.LogPath)
		if err != nil {
			r.out.Add(history.Noise{Replica: replica.Name(), Line: err.Error()})
		}
		for _, line := range logscan.Find(string(log)) {
			r.out.Add(history.Noise{Replica: replica.Name(), Line: line, Secret: !logscan.IsFailure(line)})
		}
	}
}
