package config

import "strconv"

// ExitCode returns the value of -settings-exit-code, or the given default if the setting is missing
// or invalid. ExitCode must work after Parse has failed, so it reads only the environment and the
// command line.
func ExitCode(args, environ []string, preset int) int {
	const name = "settings-exit-code"
	p := newParser()
	given := p.environment(environ)[name]
	// Ignore the error, because readFlags still returns the flags that it read before the error.
	if line, _, _ := p.readFlags(args); line[name].value != nil {
		given = line[name]
	}
	text, _ := given.value.(string)
	if code, err := strconv.ParseUint(text, 10, 8); err == nil && code > 0 {
		return int(code)
	}
	return preset
}
