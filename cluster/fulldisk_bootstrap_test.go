package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/testkit/plainraft"
)

// If the disk is full at the first start, a replica forms its cluster once there is space. The term is small enough to
// be written before, and then the library would refuse another attempt.
func TestBootstrapWaitsForSpace(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		syncLog, filled := cfg.Host.SyncHook, make(chan struct{})
		cfg.Host.SyncHook = func(path string) error {
			// Hold the bootstrap at its first step, which stores the cluster ID, until the disk is full.
			var id storage.Identity
			if strings.HasPrefix(filepath.Base(path), storage.IdentityFile) {
				if raw, _ := os.ReadFile(path); json.Unmarshal(raw, &id) == nil && id.Phase == storage.Forming {
					<-filled
				}
			}
			return syncLog(path)
		}
		r := open(t, cfg)
		disk.fill()
		r.stores.Space.Fill(syscall.ENOSPC)
		close(filled)
		if plainraft.BecomesTrue(30*time.Second, func() bool { return r.data.Cluster() != "" }) {
			t.Error("it has formed a cluster on a full disk")
		}
		disk.repair()
		waitReady(t, r)
		if term, err := r.stores.Stable.GetUint64([]byte("CurrentTerm")); err != nil || term == 0 {
			t.Errorf("term %d, error %v", term, err)
		}
	})
}
