package config

import "strconv"

// ExitCode returns the exit code of a start with wrong settings or files that the operator has
// chosen, or preset. It reads only the command line and the environment, as far as they can be
// read.
func ExitCode(args, environ []string, preset int) int {
	const name = "settings-exit-code"
	p := newParser()
	given := p.environment(environ)[name]
	if line, _, _ := p.readFlags(args); line[name].value != nil { // up to the first mistake
		given = line[name]
	}
	text, _ := given.value.(string)
	if code, err := strconv.ParseUint(text, 10, 8); err == nil && code > 0 {
		return int(code)
	}
	return preset
}
