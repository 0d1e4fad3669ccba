package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/daemon"
	"github.com/raftlookupd/raftlookupd/internal/config"
)

const recoverHelp = `raftlookupd recover turns one surviving replica into a new cluster, after a
majority of the voters has been lost permanently.

Usage: raftlookupd recover -data-path DIR [-yes]

Stop the replica first. Without -yes, the command only shows what the data path
contains and what it would do. Read this before you run it:

https://github.com/raftlookupd/raftlookupd/blob/main/docs/emergencies.md#when-the-majority-is-lost-for-good
`

// recoverCluster runs "raftlookupd recover".
func recoverCluster(args []string, out, logTo io.Writer) error {
	flags := flag.NewFlagSet("recover", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	var path string
	flags.Func("data-path", "", func(value string) error {
		if path != "" && !config.IsSamePath(path, value) {
			return fmt.Errorf("it takes one value, and already has %q", path)
		}
		path = value
		return nil
	})
	yes := flags.Bool("yes", false, "")
	err := flags.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp):
		_, err := io.WriteString(out, recoverHelp)
		return err
	case err == nil && flags.NArg() > 0:
		err = fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case err == nil && path == "":
		err = errors.New("-data-path is required")
	}
	if err != nil {
		return usageError{fmt.Errorf("recover: %w (usage: see raftlookupd recover -help)", err)}
	}
	log := slog.New(slog.NewTextHandler(logTo, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return daemon.Recover(out, path, *yes, log)
}
