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

// ErrFile means that the file of -gossip-key-file is wrong.
var ErrFile = errors.New("-gossip-key-file")

// ReadFile reads the keys of gossip that the operator has given, and reports whether they have
// changed. They count until the cluster has some of its own. ReadFile logs an error if the cluster
// has replaced them. An empty path means none.
func (s *Store) ReadFile(path string, log *slog.Logger) (changed bool, err error) {
	given, err := readFile(path)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrFile, err)
	}
	changed = !slices.Equal(given.Fingerprints(), s.File().Fingerprints())
	s.SetFile(given)
	if used := s.Gossip(); changed && len(given.Keys) > 0 && used.Find(given.Keys[0].Fingerprint()) < 0 {
		log.Error("the key of -gossip-key-file is not used, because the cluster has replaced it: remove the option",
			"file", given.Keys[0], "cluster", used)
	}
	return changed, nil
}

// readFile reads a file with one key a line, in base64. Gossip uses the first one, and accepts all.
// Its errors have no secrets.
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
					"%s, line %d: not a key: it needs 16, 24 or 32 bytes in base64, as 'openssl rand -base64 32' makes them", path, i+1)
		}
		r = r.With(key)
	}
	if len(r.Keys) == 0 {
		return r, fmt.Errorf("%s has no key: write one into it with 'openssl rand -base64 32'", path)
	}
	return r, nil
}
