package config

import "strconv"

// ExitCode returns the value of -settings-exit-code, or the given default if the setting is missing
// or invalid. ExitCode must work after Parse has failed, so it reads only the environment and the
// command line.
func ExitCode(args, environ []string, preset int) int {
	p := newParser()
	// Ignore the error, because readFlags still returns the flags that it read before the error.
	line, _, _ := p.readFlags(args)
	text, _ := overriding("settings-exit-code", line, p.environment(environ)).value.(string)
	if code, err := strconv.ParseUint(text, 10, 8); err == nil && code > 0 {
		return int(code)
	}
	return preset
}
