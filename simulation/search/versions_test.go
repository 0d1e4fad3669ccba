package search

import "testing"

func TestOnlyARotationOfTheNsqdsCountsAsOne(t *testing.T) {
	const body = `{"channels":["a","b"],"producers":[{"n":1},{"n":2},{"n":3}]}`
	for other, want := range map[string]bool{
		`{"channels":["a","b"],"producers":[{"n":2},{"n":3},{"n":1}]}`:  true,
		`{"channels":["a","b"],"producers":[{"n":3},{"n":1},{"n":2}]}`:  true,
		`{"channels":["a","b"],"producers":[{"n":2},{"n":1},{"n":3}]}`:  false,
		`{"channels":["a","b"],"producers":[{"n":2},{"n":3}]}`:          false,
		`{"channels":["b","a"],"producers":[{"n":2},{"n":3},{"n":1}]}`:  false,
		`{"channels":["a","b"],"producers":[{"n":2}, {"n":3},{"n":1}]}`: false,
	} {
		if got := isRotation([]byte(body), []byte(other)); got != want {
			t.Errorf("%s: got %t", other, got)
		}
	}
}
