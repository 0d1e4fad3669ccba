package cluster

import "time"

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
