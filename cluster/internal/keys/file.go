package keys

import (
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/files/textfile"
)

// ErrFile is wrapped by every error about the file of -gossip-key-file.
var ErrFile = errors.New("-gossip-key-file")

// ReadFile loads the operator's gossip keys from path, and reports whether they have changed. An
// empty path means no keys. These keys apply until the cluster has gossip keys of its own. ReadFile
// logs an error if the cluster has already replaced the operator's keys.
func (s *Store) ReadFile(path string, log *slog.Logger) (changed bool, err error) {
	given, err := readFile(path)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrFile, err)
	}
	changed = !slices.Equal(given.Fingerprints(), s.File().Fingerprints())
	s.SetFile(given)
	if used := s.Gossip(); changed && len(given.Keys) > 0 && used.Find(given.Keys[0].Fingerprint()) < 0 {
		log.Error("ignoring -gossip-key-file because the cluster has rotated its gossip key: remove the option",
			"file", given.Keys[0], "cluster", used)
	}
	return changed, nil
}

// readFile parses a file with one base64 key per line. The first key is the primary key. The
// returned errors contain no secrets.
func readFile(path string) (Ring, error) {
	var r Ring
	if path == "" {
		return r, nil
	}
	text, err := textfile.Read(path, textfile.Limit)
	if err != nil {
		return r, err
	}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || !slices.Contains([]int{16, 24, 32}, len(key)) {
			return Ring{},
				fmt.Errorf(
					"%s, line %d: not a key: expected 16, 24 or 32 bytes in base64; "+
						"generate one with 'openssl rand -base64 32'", path, i+1)
		}
		r = r.With(key)
	}
	if len(r.Keys) == 0 {
		return r, fmt.Errorf("%s has no key: generate one with 'openssl rand -base64 32'", path)
	}
	return r, nil
}

// CheckFile returns the error that Store.ReadFile would return for path.
func CheckFile(path string) error {
	if _, err := readFile(path); err != nil {
		return fmt.Errorf("%w: %w", ErrFile, err)
	}
	return nil
}
