// Command lookupctl inspects and manages a raftlookupd cluster. Run `lookupctl help` for its
// commands.
//
// All of the logic is in the ctl package, so that tests can run lookupctl without starting a
// process. The first SIGINT or SIGTERM cancels the command. A second signal kills the process, in
// case the command hangs.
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
	// Restore the default signal handling after the first signal.
	context.AfterFunc(ctx, stop)
	os.Exit(ctl.Run(ctx, os.Args[1:], os.Environ(), os.Stdin, os.Stdout, os.Stderr))
}
