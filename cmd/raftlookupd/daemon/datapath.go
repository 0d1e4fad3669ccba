package daemon

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
)

const (
	// handoverWait is how long a start waits for another process to release the data path. That
	// process may be the last start of this replica, which closes its ports first.
	handoverWait = 3 * time.Second
	// signalWait is how long a start waits for a process that is not stopping. A script may have
	// sent it a signal just now.
	signalWait    = 200 * time.Millisecond
	handoverCheck = 20 * time.Millisecond
)

// standalone reports whether this replica is to have no others: it names none, and waits for none.
func (d *Daemon) standalone() bool {
	return len(d.cfg.Join) == 0 && d.cfg.BootstrapExpect == 1 && !d.cfg.Reader
}

// chooseDataPath sets the data path if none was given. The caller must call remove, which releases the
// directory, or deletes it if it is temporary.
func (d *Daemon) chooseDataPath(ctx context.Context) (remove func(), err error) {
	remove = func() {}
	if d.isSet("data-path", d.cfg.DataPath, config.Default("").DataPath) {
		return remove, nil
	}
	for begin := time.Now(); ; {
		places, err := datapath.Find(os.Getenv(datapath.Variable))
		if err != nil {
			return remove, err
		}
		d.cfg.DataPath, d.temporary = places.Choose(d.standalone())
		patience := handoverPatience(places.At(d.cfg.DataPath))
		if !d.temporary {
			if release, ok := datapath.Claim(d.cfg.DataPath); ok || !d.standalone() {
				context.AfterFunc(ctx, release)
				d.log.Info("no -data-path is given: the data is in " + d.cfg.DataPath)
				return release, nil
			}
			d.temporary = true // Another process has started at the same moment.
			patience = signalWait
		}
		if time.Since(begin) >= patience || !await.Sleep(ctx, handoverCheck) {
			break
		}
	}
	wanted := d.cfg.DataPath
	if d.cfg.DataPath, err = datapath.Temporary(); err != nil {
		return remove, err
	}
	d.log.Warn(fmt.Sprintf("no -data-path is given, and %s cannot be used: the data is in %s, and a restart forgets it",
		wanted, d.cfg.DataPath))
	return func() { _ = os.RemoveAll(d.cfg.DataPath) }, nil
}

// handoverPatience returns how long a start waits for a directory that it cannot use now.
func handoverPatience(place datapath.Place) time.Duration {
	switch {
	case place.Claimed:
		return signalWait
	case place.InUse:
		return handoverWait
	}
	return 0
}
