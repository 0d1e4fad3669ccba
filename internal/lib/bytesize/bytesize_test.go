package bytesize

import "testing"

func TestFormat(t *testing.T) {
	for n, want := range map[int64]string{
		0:         "0 bytes",
		1023:      "1023 bytes",
		1024:      "1 KiB",
		10 << 20:  "10 MiB",
		3 << 29:   "1.5 GiB",
		1<<63 - 1: "8 EiB",
	} {
		if got := Format(n); got != want {
			t.Errorf("%d: %s, want %s", n, got, want)
		}
	}
}
