package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/doctor"
	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/daemon"
	"github.com/raftlookupd/raftlookupd/internal/config"
)

const configHelp = `raftlookupd config validates the settings with which a replica would start, and
prints them with the source of each.

Usage: raftlookupd config [FILE] [flags]

It reads the flags, the environment and the file exactly as the daemon does,
and checks the key, certificate and token files that they name. The output is a
valid -config file, and never includes the contents of those files.

The exit code is 0 if everything is valid, and otherwise the code with which
the daemon would exit. Nothing is started or changed.
`

// showConfig runs "raftlookupd config".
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
