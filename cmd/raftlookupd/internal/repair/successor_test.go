package repair

import "testing"

func TestVerdictOnAnNsqdWithAnotherName(t *testing.T) {
	for seen, want := range map[sighting]verdict{
		{hasRestarted: true, isPaused: true, isUnfinished: true, hasAppeared: true}: successor,
		{hasRestarted: true, isPaused: true, isUnfinished: true, sharesName: true}:  successor,
		{hasRestarted: true, isPaused: true, isUnfinished: true, isYoung: true}:     suspect,
		{hasRestarted: true, isPaused: true, sharesName: true, isYoung: true}:       successor,
		{hasRestarted: true, isPaused: true, sharesName: true}:                      suspect,
		{hasRestarted: true, isPaused: true, isYoung: true, hasAppeared: true}:      suspect,
		{isPaused: true, isUnfinished: true, sharesName: true, isYoung: true}:       stranger,
		{hasRestarted: true, isUnfinished: true, sharesName: true, isYoung: true}:   stranger,
	} {
		if got := seen.verdict(); got != want {
			t.Errorf("%+v: verdict %d, want %d", seen, got, want)
		}
	}
}
