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
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

const (
	bookFormat = 1
	// saveEvery is how often acknowledged indexes are saved.
	saveEvery = 3 * time.Second
)

// bookContent is the content of storage.BookFile.
type bookContent struct {
	Format  int      `json:"format"`
	Cluster string   `json:"cluster_id"`
	Peers   []Record `json:"peers"` // the one that was heard of last comes last

	Names map[string][]netip.Addr `json:"names,omitempty"` // see hostaddr.Resolver.Good
}

// LoadBook reads the book from a data path that belongs to a cluster. It ignores a file of another cluster, as after
// recover. It always returns a book, which is empty if the file is missing or damaged. The error is for a warning only.
func LoadBook(d *storage.DataPath, cluster string) (*Book, error) {
	b := NewBook()
	b.remember(d.Host, nil)
	b.data, b.cluster = d, cluster
	var c bookContent
	_, err := d.ReadJSON(storage.BookFile, &c)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	if err != nil {
		return b, err
	}
	if c.Cluster != cluster || cluster == "" || c.Format > bookFormat {
		return b, nil
	}
	b.remember(d.Host, c.Names)
	for _, known := range c.Peers {
		if known.ID == "" || known.ID == d.ID {
			continue
		}
		*b.record(known.ID) = known
		b.record(known.ID).Addresses = known.Addresses[:min(len(known.Addresses), maxAddresses)]
	}
	return b, nil
}

// remember replaces what the book knows of names.
func (b *Book) remember(h host.Host, names map[string][]netip.Addr) {
	b.Names = hostaddr.NewResolver(h, names, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.markDirty()
	})
}

// content returns the records to save, without that of the replica me, and clears dirty.
func (b *Book) content(me string) bookContent {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := bookContent{Format: bookFormat, Cluster: b.cluster, Names: b.Names.All()}
	for _, known := range b.records {
		if known.ID != me {
			r := *known
			r.Addresses = slices.Clone(known.Addresses)
			c.Peers = append(c.Peers, r)
		}
	}
	slices.SortFunc(c.Peers, func(x, y Record) int { return cmp.Compare(x.heard, y.heard) })
	b.dirty = false
	return c
}

// Keep saves the book until the context ends: at once after a greeting or gossip has changed it,
// and every saveEvery for acknowledged indexes.
func (b *Book) Keep(ctx context.Context) error {
	t := time.NewTicker(saveEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-b.changed:
		case <-t.C:
		}
		if b.Save() != nil {
			await.Sleep(ctx, saveEvery)
		}
	}
}

// Save writes the book to its data path if it has changed and this replica is part of a cluster. It
// blocks until the disk has the file, and logs an error.
func (b *Book) Save() error {
	err := b.save()
	if err != nil {
		b.Space.WarnOfWrite(b.Log, "cannot save what is known of the other replicas", err)
	}
	return err
}

func (b *Book) save() error {
	if b.data == nil {
		return nil
	}
	b.writing.Lock()
	defer b.writing.Unlock()
	b.mu.Lock()
	if b.cluster == "" {
		b.cluster = b.data.Cluster()
	}
	nothing := !b.dirty || b.cluster == ""
	b.mu.Unlock()
	if nothing {
		return nil
	}
	if err := b.data.WriteJSON(storage.BookFile, b.content(b.data.ID)); err != nil {
		b.mu.Lock()
		b.dirty = true
		b.mu.Unlock()
		return err
	}
	return nil
}
