package config

import (
	"regexp"
	"strconv"
	"time"
)

var days = regexp.MustCompile(`[0-9.]+d`)

// ExpandDays rewrites the days in a duration such as 1d12h as hours, which time.ParseDuration accepts.
// It returns anything else unchanged.
func ExpandDays(duration string) string {
	expanded := days.ReplaceAllStringFunc(duration, func(part string) string {
		n, err := strconv.ParseFloat(part[:len(part)-1], 64)
		if err != nil {
			return part
		}
		return strconv.FormatFloat(24*n, 'f', -1, 64) + "h"
	})
	if _, err := time.ParseDuration(expanded); err != nil {
		return duration
	}
	return expanded
}
