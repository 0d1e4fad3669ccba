package peers

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/netip"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const (
	fileFormat = 1
	// saveInterval is how often acknowledged indexes are saved.
	saveInterval = 3 * time.Second
)

// fileContent is the content of storage.PeersFile.
type fileContent struct {
	Format  int      `json:"format"`
	Cluster string   `json:"cluster_id"`
	Peers   []Record `json:"peers"` // the one that was heard of last comes last

	Names map[string][]netip.Addr `json:"names,omitempty"` // see hostaddr.Resolver.Good
}

// LoadTable reads the book from a data path that belongs to a cluster. It ignores a file of another cluster, as after
// recover. It always returns a book, which is empty if the file is missing or damaged. The error is for a warning only.
func LoadTable(d *storage.DataPath, cluster string, cfg TableConfig) (*Table, error) {
	var c fileContent
	_, err := d.ReadJSON(storage.PeersFile, &c)
	if err != nil || c.Cluster != cluster || cluster == "" || c.Format > fileFormat {
		c = fileContent{}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	t := newTable(cfg, d.Host, c.Names)
	t.data = d
	t.cluster = cluster
	for _, known := range c.Peers {
		if known.ID == "" || known.ID == d.ID {
			continue
		}
		*t.record(known.ID) = known
		t.record(known.ID).Addresses = known.Addresses[:min(len(known.Addresses), maxAddresses)]
	}
	return t, err
}

// content returns the records to save, without that of the replica me, and clears dirty.
func (t *Table) content(me string) fileContent {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := fileContent{Format: fileFormat, Cluster: t.cluster, Names: t.Resolver.All()}
	for _, known := range t.records {
		if known.ID != me {
			r := *known
			r.Addresses = slices.Clone(known.Addresses)
			c.Peers = append(c.Peers, r)
		}
	}
	slices.SortFunc(c.Peers, func(x, y Record) int { return cmp.Compare(x.heard, y.heard) })
	t.dirty = false
	return c
}

// Keep saves the book until the context ends: at once after a greeting or gossip has changed it,
// and every saveInterval for acknowledged indexes.
func (t *Table) SaveLoop(ctx context.Context) error {
	ticker := time.NewTicker(saveInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.changed:
		case <-ticker.C:
		}
		if t.Save() != nil {
			await.Sleep(ctx, saveInterval)
		}
	}
}

// Save writes the book to its data path if it has changed and this replica is part of a cluster. It
// blocks until the disk has the file, and logs an error.
func (t *Table) Save() error {
	err := t.save()
	if err != nil {
		t.Space.WarnOfWrite(t.Log, "cannot save what is known of the other replicas", err)
	}
	return err
}

func (t *Table) save() error {
	if t.data == nil {
		return nil
	}
	t.writing.Lock()
	defer t.writing.Unlock()
	t.mu.Lock()
	if t.cluster == "" {
		t.cluster = t.data.Cluster()
	}
	nothing := !t.dirty || t.cluster == ""
	t.mu.Unlock()
	if nothing {
		return nil
	}
	if err := t.data.WriteJSON(storage.PeersFile, t.content(t.data.ID)); err != nil {
		t.mu.Lock()
		t.dirty = true
		t.mu.Unlock()
		return err
	}
	return nil
}
