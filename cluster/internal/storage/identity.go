package storage

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
)

// identityFormat is the newest format of IdentityFile that this version reads, and the one that it writes.
const identityFormat = 1

// Identity is the content of IdentityFile: the replica that a data path belongs to, and its cluster.
type Identity struct {
	Format      int    `json:"format"`      // identityFormat
	ID          string `json:"id"`          // 32 hexadecimal digits, see RandomID
	Name        string `json:"name"`        // of the replica, as its operator chose it
	Incarnation uint64 `json:"incarnation"` // of the newest start, see NextIncarnation
	// Cluster is the id of the cluster that the log belongs to, "" for none.
	Cluster string `json:"cluster_id"`
	// Given holds the gossip addresses (host:port) that this replica was told to join.
	Given []string `json:"given,omitempty"`
	// Peers holds the gossip addresses (host:port) of the replicas of its cluster. After a restart the replica looks
	// for others there and at Given, besides -join.
	Peers []string `json:"peers,omitempty"`
	// Former lists the other replicas of the cluster that this one was recovered from. The replica
	// probes them, and reports a split brain if one of them still runs with its old data.
	Former []FormerPeer `json:"former,omitempty"`
	// Phase is where the replica is in its life. Only DataPath.Enter changes it.
	Phase Phase `json:"-"`
}

// FormerPeer is a replica of the cluster that a data path belonged to before it was recovered.
type FormerPeer struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Addresses are the host:port addresses of its cluster port.
	Addresses []string `json:"addresses"`
}

// isBlank reports whether the replica belongs to no cluster, or is about to forget its cluster.
func (i Identity) isBlank() bool { return i.Phase == New || i.Phase == Joining || i.Phase == Leaving }

// HasLeft reports whether the replica has left its cluster and was not told to join another.
func (i Identity) HasLeft() bool { return i.Phase == Joining && len(i.Given) == 0 }

// Expects returns the number of replicas that form a new cluster, this one included, or 0 when this replica only
// joins one. expect is the configured number.
func (i Identity) Expects(expect int) int {
	if i.Phase == Joining && expect == 1 {
		return 0 // it is not to be alone again
	}
	return expect
}

// readIdentity reads and verifies IdentityFile. The error wraps fs.ErrNotExist if there is none.
func (d *DataPath) readIdentity() (Identity, error) {
	var is Identity
	_, err := readJSON(d.Path(IdentityFile), &is)
	if is.Format > identityFormat { // whatever else has changed in it
		return is, d.tooNew(IdentityFile, err)
	}
	if err == nil && (is.Format < 1 || is.ID == "" || is.Name == "") {
		err = errors.New("a field is missing")
	}
	return is, d.unusable(IdentityFile, err)
}

// load reads the identity, or creates that of a new data path. See OpenDataPath for the arguments.
func (d *DataPath) load(name string, nameGiven bool) (err error) {
	d.current, err = d.readIdentity()
	if errors.Is(err, fs.ErrNotExist) {
		return d.create(name)
	}
	if err != nil {
		return err
	}
	if nameGiven && d.current.Name != name && d.current.isBlank() { // as after a refusal because the name was taken
		d.current.Name = name
		if err := d.save(d.current); err != nil {
			return err
		}
	}
	if nameGiven && d.current.Name != name {
		return DataError(d.Dir, "belongs to replica %q, not to %q: start with -name %s, or choose another -data-path",
			d.current.Name, name, d.current.Name)
	}
	d.ID, d.Name = d.current.ID, d.current.Name
	return nil
}

// create writes the identity of a new data path. It refuses a folder with a log but no identity.
func (d *DataPath) create(name string) error {
	for _, file := range []string{LogFile, SnapshotDir} {
		if _, err := os.Stat(d.Path(file)); err == nil {
			return DataError(d.Dir, "holds %s but no %s, so the id of its replica is unknown: %s",
				file, IdentityFile, moveAway)
		}
	}
	return d.assign(Identity{Format: identityFormat, ID: RandomID(), Name: name})
}

// reset ends the phase Leaving. It deletes everything but the replica's name and the addresses
// where it looks for others, and gives the data path a new id. After a crash the next OpenDataPath
// does it again.
func (d *DataPath) reset() error {
	for _, file := range []string{LogFile, VotesFile, SnapshotDir, BookFile, StartsFile, KeysFile} {
		if err := d.erase(file); err != nil {
			return DataError(d.Dir, "cannot be made blank: %w: %s", err, CheckDisk)
		}
	}
	if err := d.sync(d.Dir); err != nil { // the new id must never be seen beside the old log
		return err
	}
	return d.assign(Identity{
		Format: identityFormat,
		ID:     RandomID(),
		Name:   d.current.Name,
		Phase:  Joining,
		Given:  d.current.Given,
		Peers:  d.current.Peers,
	})
}

// assign makes an identity that of the data path, and writes it.
func (d *DataPath) assign(is Identity) error {
	d.current, d.ID, d.Name = is, is.ID, is.Name
	return d.save(is)
}

// RandomID returns 16 random bytes as 32 hexadecimal digits, the id of a replica or of a cluster.
func RandomID() string {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // never fails
	return hex.EncodeToString(id)
}

// Identity returns the identity as it is now. It does not wait for the disk.
func (d *DataPath) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.current
}

// Cluster returns the id of the cluster that the log belongs to. It is "" for a replica that has
// none, or has not written the first entry of the one that it forms. Cluster does not wait for the
// disk.
func (d *DataPath) Cluster() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.current.Phase == Forming && !d.formed {
		return ""
	}
	return d.current.Cluster
}

// Formed records that this replica has written the first entry of the cluster that it forms.
func (d *DataPath) Formed() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.formed = true
}

// Update changes the identity on disk and then in memory. After an error neither has changed. It blocks until the disk
// has the new identity. One Update runs at a time.
func (d *DataPath) Update(change func(*Identity)) error {
	return d.update(func(me *Identity) error {
		change(me)
		return nil
	})
}

func (d *DataPath) update(change func(*Identity) error) error {
	d.writing.Lock()
	defer d.writing.Unlock()
	next := d.Identity()
	if err := change(&next); err != nil {
		return err
	}
	if err := d.save(next); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.current = next
	return nil
}

// save writes an identity durably.
func (d *DataPath) save(is Identity) error { return d.WriteJSON(IdentityFile, is) }
