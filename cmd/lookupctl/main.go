// Command lookupctl inspects and manages a raftlookupd cluster. Run `lookupctl help` for its
// commands.
//
// All of the logic is in the ctl package, so that tests can run lookupctl without starting a
// process. The first SIGINT or SIGTERM cancels the command, and so do a hangup and a closed pipe. A
// second SIGINT or SIGTERM kills the process, in case the command hangs.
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
	// A lost terminal can send SIGHUP twice, so its handler stays. Under nohup there must be none.
	if !signal.Ignored(syscall.SIGHUP) {
		ctx, _ = signal.NotifyContext(ctx, syscall.SIGHUP)
	}
	// Sockets raise SIGPIPE too, so the signal means nothing. Asking for it makes a write to a closed
	// stdout or stderr return an error instead of ending the process.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	os.Exit(ctl.Run(ctx, os.Args[1:], os.Environ(), os.Stdin, os.Stdout, os.Stderr))
}
