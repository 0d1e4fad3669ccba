// Command lookupctl shows and changes a cluster of raftlookupd. `lookupctl help` explains its commands.
//
// main only passes the command line, the environment and the streams to cmd/lookupctl/ctl, so tests
// run the same program without a process. The first SIGINT or SIGTERM cancels, and the second one
// ends the process, because what hangs after a cancel must end too.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	os.Exit(ctl.Run(ctx, os.Args[1:], os.Environ(), os.Stdin, os.Stdout, os.Stderr))
}
