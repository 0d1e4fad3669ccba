package config

import (
	"io"
	"os"
)

// CanReread reports whether the command line or the environment names a configuration file that can
// be read a second time. A pipe, for example, cannot.
func CanReread(args, environ []string) bool {
	p := newParser()
	line, err := p.parseArgs(args, io.Discard)
	if err != nil {
		return false
	}
	path, err := p.takeConfigPath(line, p.environment(environ))
	if err != nil {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
