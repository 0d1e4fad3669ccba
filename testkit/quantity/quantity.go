// Package quantity formats measurements for tables and plots.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package quantity

import (
	"strconv"
	"strings"
)

// Unit determines how a value is formatted.
type Unit int

// Values are always passed in the base unit, for example seconds rather than milliseconds.
const (
	PerSecond Unit = iota
	Seconds
	Bytes
	BytesPerSecond
	Percent
	Number
)

const (
	kibibyte = 1 << 10
	mebibyte = 1 << 20
	day      = 24 * 60 * 60
)

// Format returns v with its unit, scaled to a readable magnitude.
func (u Unit) Format(v float64) string {
	switch {
	case v == 0 && u == Seconds:
		return "0 s"
	case u == PerSecond:
		return digits(v) + "/s"
	case u == Seconds && v < 1e-3:
		return digits(v*1e6) + " µs"
	case u == Seconds && v < 1:
		return digits(v*1e3) + " ms"
	case u == Seconds && v >= day:
		return digits(v/day) + " days"
	case u == Seconds:
		return digits(v) + " s"
	case u == BytesPerSecond:
		return digits(v/mebibyte) + " MiB/s"
	case u == Bytes && v < kibibyte:
		return digits(v) + " B"
	case u == Bytes && v < mebibyte:
		return digits(v/kibibyte) + " KiB"
	case u == Bytes:
		return digits(v/mebibyte) + " MiB"
	case u == Percent:
		return digits(v) + " %"
	}
	return digits(v)
}

// digits formats v with three significant digits and thousands separators.
func digits(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v < 0:
		return "-" + digits(-v)
	case v >= 1000:
		return thousands(strconv.FormatFloat(v, 'f', 0, 64))
	}
	text := strconv.FormatFloat(v, 'g', 3, 64)
	if strings.Contains(text, "e") {
		text = strconv.FormatFloat(v, 'f', 5, 64)
	}
	return text
}

func thousands(whole string) string {
	for i := len(whole) - 3; i > 0; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	return whole
}
