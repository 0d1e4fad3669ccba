// Package reload reloads configuration files when they change or on request.
package reload

import (
	"context"
	"log/slog"
	"time"
)

// Every is the polling interval. Files are compared by content, because some tools replace them
// through symbolic links or without changing the modification time.
const Every = 5 * time.Second

// Source is configuration that is loaded from files.
type Source struct {
	// What describes the source in the log, such as "auth file".
	What string
	// Reload reads the files and reports whether they have changed. After an error, the previous
	// content must stay in use.
	Reload func() (changed bool, err error)
}

// Watch reloads the sources periodically and whenever the given channel receives a signal, until
// ctx is canceled. Watch logs every change. It logs each distinct error only once. It calls done
// after each round.
func Watch(ctx context.Context, log *slog.Logger, now <-chan struct{}, done func(), sources ...Source) error {
	tick := time.Tick(Every)
	failures := make([]string, len(sources))
	for {
		asked := false
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		case <-now:
			asked = true
		}
		for i, source := range sources {
			changed, err := source.Reload()
			switch {
			case err != nil && (asked || err.Error() != failures[i]):
				log.Error("cannot reload the "+source.What+": keeping the previous version", "error", err)
			case err == nil && (changed || asked):
				log.Info("reloaded the "+source.What, "changed", changed)
			}
			failures[i] = ""
			if err != nil {
				failures[i] = err.Error()
			}
		}
		done()
	}
}
