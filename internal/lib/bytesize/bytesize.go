// Package bytesize formats sizes for people.
package bytesize

import (
	"fmt"
	"strings"
)

// Format returns a size in powers of 1024, with at most one decimal: "1000 bytes", "64 KiB" or "1.5 GiB".
func Format(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d bytes", n)
	}
	value, units := float64(n)/unit, "KMGTPE"
	for value >= unit {
		value, units = value/unit, units[1:]
	}
	return fmt.Sprintf("%s %ciB", strings.TrimSuffix(fmt.Sprintf("%.1f", value), ".0"), units[0])
}
