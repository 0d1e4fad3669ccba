package auth

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestExpiring(t *testing.T) {
	path := filepath.Join(t.TempDir(), "auth.toml")
	text := `entry = [
		{name = "nsqds", network = "10.0.0.0/8", may = ["read"], not_after = 2030-01-08},
		{name = "anonymous", may = ["read"], not_after = 2030-01-09},
		{name = "admin", certificate = "admin", may = ["admin"], not_after = 2030-01-08},
		{name = "ci", token_sha256 = "` + strings.Repeat("0", 64) + `", may = ["read"], not_after = 2030-01-09},
		{name = "forever", network = "192.0.2.0/24", may = ["read"]},
	]`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	weekAhead := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for after, want := range map[time.Duration]string{
		-time.Second:    "[] []",
		0:               "[nsqds at 2030-01-08 00:00 UTC] [admin at 2030-01-08 00:00 UTC]",
		169 * time.Hour: "[anonymous at 2030-01-09 00:00 UTC] [ci at 2030-01-09 00:00 UTC]",
		193 * time.Hour: "[] []",
	} {
		if got := fmt.Sprint(f.Expiring(weekAhead.Add(after))); got != want {
			t.Errorf("after %s: got %s, want %s", after, got, want)
		}
	}
}
