package output

import "strings"

// WithFlags inserts flags into each lookupctl command that advice quotes in backticks. flagsFor chooses
// them by the command's arguments.
func WithFlags(advice string, flagsFor func(args []string) []string) string {
	const start = "`lookupctl "
	parts := strings.Split(advice, start)
	for i, rest := range parts[1:] {
		args, _, _ := strings.Cut(rest, "`")
		parts[i+1] = strings.Join(append(flagsFor(strings.Split(args, " ")), rest), " ")
	}
	return strings.Join(parts, start)
}
