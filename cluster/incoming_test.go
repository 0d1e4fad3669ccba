package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestIncomingSnapshotOfACrashIsRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		mustClose(t, openReady(t, cfg))
		left := filepath.Join(cfg.DataPath, "incoming-1.tmp")
		if err := os.WriteFile(left, []byte("half"), 0o600); err != nil {
			t.Fatal(err)
		}
		r := openReady(t, cfg)
		mustClose(t, r)
		if _, err := os.Stat(left); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("it is still there: %v", err)
		}
	})
}
