package pace

import "testing"

func TestFactor(t *testing.T) {
	for said, want := range map[string]float64{
		"0.10 0.20 0.30 1/200 7": 1,
		"6.00 9.00 9.00 1/200 7": 1,
		"12.00 0 0 1/200 7":      2,
		"900.00 0 0 1/200 7":     most,
		"":                       1,
		"x":                      1,
	} {
		if got := factor(said, 2); got != want {
			t.Errorf("%q: %v, want %v", said, got, want)
		}
	}
}
