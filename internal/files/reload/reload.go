// Package reload reads the files of a running process again when they change, and on request.
package reload

import (
	"context"
	"log/slog"
	"time"
)

// Every is the time between two looks at the files. Their contents are compared, because tools replace files without
// changing the time of modification, or through symbolic links.
const Every = 5 * time.Second

// Source is something that is read from files.
type Source struct {
	What string // for the log, such as "certificates of clients' ports"
	// Reload reads the files again, and reports whether they have changed. After an error the
	// former contents must stay in use.
	Reload func() (changed bool, err error)
}

// Watch reloads the sources every five seconds, and at each value of now, until the context ends.
// It logs each change, and each error once.
func Watch(ctx context.Context, log *slog.Logger, now <-chan struct{}, sources ...Source) error {
	t := time.NewTicker(Every)
	defer t.Stop()
	failures := make([]string, len(sources))
	for {
		asked := false
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		case <-now:
			asked = true
		}
		for i, source := range sources {
			changed, err := source.Reload()
			switch {
			case err != nil && (asked || err.Error() != failures[i]):
				log.Error("cannot reload the "+source.What+": the former ones stay in use", "error", err)
			case err == nil && (changed || asked):
				log.Info("reloaded the "+source.What, "changed", changed)
			}
			failures[i] = ""
			if err != nil {
				failures[i] = err.Error()
			}
		}
	}
}
