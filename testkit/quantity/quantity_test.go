package quantity

import "testing"

func TestFormat(t *testing.T) {
	for _, c := range []struct {
		unit  Unit
		value float64
		want  string
	}{
		{PerSecond, 34812.4, "34,812/s"},
		{PerSecond, 0.01795, "0.018/s"},
		{Seconds, 45.2e-6, "45.2 µs"},
		{Seconds, 0.0204, "20.4 ms"},
		{Seconds, 55.71, "55.7 s"},
		{Seconds, 0, "0 s"},
		{Seconds, 90 * day, "90 days"},
		{Bytes, 24, "24 B"},
		{Bytes, 6554, "6.4 KiB"},
		{Bytes, 109 * mebibyte, "109 MiB"},
		{BytesPerSecond, 1234567 * mebibyte, "1,234,567 MiB/s"},
		{Percent, 1.5, "1.5 %"},
		{Number, 0, "0"},
		{Number, -2, "-2"},
		{Number, 1e-9, "0.00000"},
	} {
		if got := c.unit.Format(c.value); got != c.want {
			t.Errorf("%v: %q, want %q", c.value, got, c.want)
		}
	}
}
