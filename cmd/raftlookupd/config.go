package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/daemon"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/doctor"
)

const configHelp = `raftlookupd config prints the settings with which a replica would start, and where each comes from.

Usage: raftlookupd config [FILE] [flags]

It takes the flags, the environment and the file as the daemon does. What it prints can be used as the file of -config.
It has the names of files with keys and tokens, not their contents. It also reads these files. The exit code is 0 if all
is well, and else that of a start with the same settings. It starts nothing, and changes nothing.
`

// showConfig carries out `raftlookupd config`.
func showConfig(args, environ []string, out, stderr io.Writer) error {
	if len(args) > 0 && args[0] != "" && args[0][0] != '-' {
		args = append([]string{"-config"}, args...)
	}
	var answer strings.Builder
	cfg, err := config.Parse(args, environ, &answer)
	switch {
	case errors.Is(err, flag.ErrHelp):
		_, err := io.WriteString(out, configHelp)
		return err
	case errors.Is(err, config.ErrVersion):
		_, err := io.WriteString(out, answer.String())
		return err
	case err != nil:
		return usageError{err}
	}
	if _, err := io.WriteString(out, cfg.Effective()); err != nil {
		return err
	}
	errs, expiring := doctor.Files(cfg)
	warnings := slices.Concat(cfg.Log.Warnings, daemon.FileWarnings(cfg))
	for _, f := range expiring {
		warnings = append(warnings, f.What)
	}
	for _, warning := range warnings {
		_, _ = fmt.Fprintln(stderr, "raftlookupd: warning: "+warning)
	}
	return errors.Join(errs...)
}
