package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

const (
	// diskRetry is the initial interval between test writes to an unusable disk. If the fault returns
	// within one interval after it ended, the interval doubles, up to diskMaxRetry.
	diskRetry    = time.Second
	diskMaxRetry = 30 * time.Second
	// diskCheckInterval is how often to check the disk, so that an idle replica notices a fault too.
	diskCheckInterval = 5 * time.Second
	// diskLogInterval is how often to log that the disk is still unusable.
	diskLogInterval = time.Minute
)

// diskMonitor detects when the disk becomes unusable and when it works again. In between, this replica
// commits nothing. See storage.Space.
type diskMonitor struct {
	data   *storage.DataPath
	stores *storage.Stores
	log    *slog.Logger
}

// run waits for the disk each time it becomes unusable. It returns when ctx is canceled.
func (m *diskMonitor) run(ctx context.Context) error {
	var recovered time.Time
	retry := diskRetry
	t := time.NewTicker(diskCheckInterval)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
			m.checkFreeSpace()
			m.checkWrites()
			continue
		case <-m.stores.Space.Broke:
		}
		if retry = min(2*retry, diskMaxRetry); time.Since(recovered) > retry {
			retry = diskRetry
		}
		if !m.awaitRecovery(ctx, retry) {
			return nil
		}
		recovered = time.Now()
	}
}

// checkFreeSpace marks the disk as full if the disk has less free space than the log needs and a
// test write fails. Low free space alone is not conclusive, because the log may be able to reuse
// free pages within its file.
//
// checkFreeSpace does nothing until this replica belongs to a cluster, so that a full disk does not
// prevent the bootstrap.
func (m *diskMonitor) checkFreeSpace() {
	if m.data.Cluster() == "" {
		return
	}
	if free, err := platform.FreeSpace(m.data.Dir); err == nil && free < storage.SpaceNeeded {
		m.stores.Space.Note(m.stores.TrySpace())
	}
}

// checkWrites detects a disk that hangs or has failed while the log is idle, or while Raft is busy with
// a snapshot. A full disk is left to checkFreeSpace.
func (m *diskMonitor) checkWrites() {
	space := m.stores.Space
	if !space.Tolerant {
		return
	}
	defer space.Time()()
	// The open files still work if the directory was moved or has lost its permissions, so that is no fault.
	if fault := storage.FaultOf(storage.Probe(m.data.Host, m.data.Dir)); !storage.IsDiskFull(fault) {
		space.Note(fault)
	}
}

// awaitRecovery blocks until a test write succeeds. It returns false if ctx is canceled first.
func (m *diskMonitor) awaitRecovery(ctx context.Context, retry time.Duration) bool {
	space, start := m.stores.Space, time.Now()
	ended := "the disk has room again"
	var logged time.Time
	for err := space.Fault(); err != nil; err = m.stores.TrySpace() {
		space.Note(err) // A full disk may fail later, or the other way around.
		if time.Since(logged) >= diskLogInterval {
			logged = time.Now()
			message := "the disk is full: this replica is not ready and rejects changes until space is freed"
			if !storage.IsDiskFull(err) && space.Tolerant {
				message = "the disk has failed: this replica is not ready and commits nothing until the disk works"
				ended = "the disk works again"
			}
			m.log.Error(message, "data_path", m.data.Dir, "for", time.Since(start).Round(time.Second), "error", err)
		}
		if !await.Sleep(ctx, retry) {
			return false
		}
	}
	m.log.Info(fmt.Sprintf("%s after %s: accepting changes", ended, time.Since(start).Round(time.Millisecond)))
	space.Clear()
	return true
}

// persist makes a write that the replica cannot go on without. With the overlay, persist repeats the
// write while the disk is unusable, until ctx is canceled.
func (m *diskMonitor) persist(ctx context.Context, write func() error) error {
	for space := m.stores.Space; ; {
		err := write()
		if !space.Tolerant || !errors.Is(err, ErrData) || !space.Note(err) || !await.Sleep(ctx, diskRetry) {
			return err
		}
	}
}

// recordMembership records on disk that the Raft log is no longer empty. If a later start finds an empty
// log, the replica then knows that the log was damaged.
func (m *diskMonitor) recordMembership(ctx context.Context, fail func(error)) {
	// Only a replica that a leader has added needs this record. For a replica that bootstrapped its
	// cluster, Membership writes the record instead.
	if m.data.Identity().Phase != storage.Admitted {
		return
	}
	enter := func() error { return m.data.Enter(storage.Member, func(*storage.Identity) {}) }
	if err := m.persist(ctx, enter); err != nil {
		fail(err)
	}
}

// conditions describes the fault of the disk, given this replica's role. The full disk of a member has a
// finding of its own.
func (m *diskMonitor) conditions(role api.Role) []findings.Condition {
	fault := m.stores.Space.Fault()
	if fault == nil || !m.stores.Space.Tolerant || (storage.IsDiskFull(fault) && role != api.RoleNone) {
		return nil
	}
	return []findings.Condition{diskCondition(fault)}
}

// findingOf returns the kind of finding for a fault of the disk.
func findingOf(fault error) string {
	switch {
	case errors.Is(fault, storage.ErrDiskFull):
		return findings.DiskFull
	case errors.Is(fault, storage.ErrDiskHangs):
		return findings.SlowDisk
	}
	return findings.DiskFailed
}

// diskCondition describes a fault of the disk.
func diskCondition(fault error) findings.Condition {
	const name = findings.Replica
	c := findings.Condition{
		Kind:      findingOf(fault),
		Severity:  api.Problem,
		Why:       name + " cannot commit or lead, so it lists only its own nsqds and the last known registry",
		RootCause: true,
		Do: "read the kernel's messages on " + name + ": `sudo dmesg -T`; " + name + " resumes on its own once " +
			"the disk takes writes; to repair or replace the file system, stop " + name + " first",
	}
	switch c.Kind {
	case findings.DiskFull:
		c.What = "the disk on " + name + " is full"
		c.Do = "check the disk usage on " + name + ": `df -h`; " + name + " resumes on its own once you free some space"
	case findings.SlowDisk:
		c.What = "the disk on " + name + " hangs"
	default:
		c.What = "the disk on " + name + " has failed: " + storage.CauseOf(fault).Error()
	}
	return c
}
