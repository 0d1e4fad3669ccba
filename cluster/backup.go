package cluster

import (
	"context"
	"io"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/backup"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// Backup returns a header for the registry's newest state, and a function that writes that state in
// the format defined by the snapfile package. The function may be called later and more than once,
// and blocks only on its writer. Backup waits up to a second for the leader to confirm that the state
// is current. Failing that, it marks the file as unconfirmed, because this copy may be the last one.
func (n *Node) Backup(ctx context.Context) (snapfile.Header, func(io.Writer) error, error) {
	r, err := n.attached(ctx)
	if err != nil {
		return snapfile.Header{}, nil, api.ErrNotReady
	}
	currentAt := time.Now()
	state, err := r.ReadFresh(ctx, consistency.Linearizable, "")
	unconfirmed := err != nil
	if unconfirmed {
		currentAt = r.FreshAsOf()
		state, err = r.Read(ctx, "")
	}
	if err != nil {
		return snapfile.Header{}, nil, err
	}
	counts := state.Counts()
	h := snapfile.Header{
		ClusterID:   r.data.Cluster(),
		Index:       state.Index(),
		Fingerprint: state.Fingerprint().String(),
		TakenAt:     time.Now(),
		TakenBy:     r.data.Name,
		Version:     r.cfg.Version,
		Topics:      counts.Topics,
		Channels:    counts.Channels,
		Producers:   counts.Producers,
		Sessions:    counts.Sessions,
		Unconfirmed: unconfirmed,
		CurrentAt:   currentAt.UTC().Truncate(time.Second),
	}
	return h, func(w io.Writer) error { return backup.Write(w, h, state) }, nil
}

// RestoreBackup replaces the registry's topics and channels with the ones in a file that Backup wrote.
// The restore's changes go through the log like any other changes, and the history attributes them to
// the given requester. If o.Topics is set, RestoreBackup only creates what is missing of those topics.
// Unless o.OnlyCopy is set, it also declares the file's declared channels that have not been deleted here.
//
// Topics and channels that nsqds have registered are kept even if the file lacks them. The file's
// sessions, producers, tombstones and ephemeral names are ignored. Instead, every replica registers
// its connected nsqds again for the restored topics; see fsm.Resync.
//
// Limits do not apply, because a recovery must not stop halfway. The report lists any limits that the
// result exceeds.
//
// RestoreBackup first reads and validates the whole file. Up to that point nothing is changed, and the
// error is either a read error from the body or one of these errors from the api package:
//
//	ErrBadBackup      the file is damaged, is not a backup, or is from a newer version
//	ErrForeignBackup  the file is from another cluster, and o.Foreign is false
//	ErrNotInBackup    the file lacks one of o.Topics
//	ErrRestoring      another restore is in progress on this replica
//	ErrNotReady       this replica has not caught up since it started, or has left its cluster
//
// RestoreBackup then blocks until all changes are applied on this replica. After any other error the
// restore may be partly applied, and repeating the restore is safe. What has not reached the leader by
// then is withdrawn, in either mode.
func (n *Node) RestoreBackup(
	ctx context.Context, by fsm.Requester, body io.Reader, o api.RestoreOptions,
) (api.RestoreReport, error) {
	r, err := n.attached(ctx)
	if err != nil {
		return api.RestoreReport{}, api.ErrNotReady
	}
	return r.restorer.Restore(ctx, replication{n}, by, body, o)
}

// PreviewRestore reports what RestoreBackup would do now, and changes nothing. PreviewRestore
// rejects the same files as RestoreBackup. A preview counts as a restore in progress, because it
// needs as much memory as a restore.
func (n *Node) PreviewRestore(ctx context.Context, body io.Reader, o api.RestoreOptions) (api.RestoreReport, error) {
	r, err := n.attached(ctx)
	if err != nil {
		return api.RestoreReport{}, api.ErrNotReady
	}
	return r.restorer.Preview(ctx, replication{n}, body, o)
}

// lastBackupFile holds a lastBackup. The replica works without the file.
const lastBackupFile = "backup.json"

type lastBackup struct {
	// Replica is the ID of the writer. A replica that leaves its cluster gets a new ID, and so does not
	// carry the time into its next cluster.
	Replica string    `json:"replica"`
	Time    time.Time `json:"time"`
}

// ReportedBackup returns the time of the last backup that any replica has reported, or zero. It does
// not block.
func (r *Replica) ReportedBackup() time.Time { return r.watcher.LastBackup() }

// StoredBackup returns the time that StoreBackup has stored, or zero if it is missing or damaged.
func (r *Replica) StoredBackup() time.Time {
	var stored lastBackup
	if _, err := r.data.ReadJSON(lastBackupFile, &stored); err != nil || stored.Replica != r.data.ID {
		return time.Time{}
	}
	return stored.Time
}

// StoreBackup stores the time of the cluster's last backup in the data path.
func (r *Replica) StoreBackup(at time.Time) error {
	return r.data.WriteJSON(lastBackupFile, lastBackup{Replica: r.data.ID, Time: at})
}
