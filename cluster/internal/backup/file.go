package backup

import (
	"errors"
	"fmt"
	"io"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// Write writes a header and a state in the format defined by the snapfile package.
func Write(w io.Writer, h snapfile.Header, state *fsm.State) error {
	file, err := snapfile.NewWriter(w, h)
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	// Do not close the file after an error. Closing would write the trailer, and readers would then
	// take the incomplete file for a complete one.
	if _, err := state.WriteTo(file); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := file.Close(); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	return nil
}

// readBackup loads a whole backup into a scratch registry and validates it. It returns the header
// and the topics.
func readBackup(body io.Reader) (snapfile.Header, []topicContents, error) {
	file, err := snapfile.NewReader(body)
	if err != nil {
		return snapfile.Header{}, nil, badBackup(err)
	}
	registry := fsm.New()
	if err := registry.Restore(file); err != nil {
		// A decoding error may mean that the file is damaged or that a newer version wrote it. Read
		// the rest of the file so that its checksums can tell the two cases apart.
		if _, damage := io.Copy(io.Discard, file); damage != nil {
			err = damage
		}
		return file.Header, nil, badBackup(err)
	}
	if err := checkHeader(file.Header, registry.State()); err != nil {
		return file.Header, nil, badBackup(err)
	}
	contents := contentsOf(registry.State())
	for i, t := range contents {
		if err := checkNames(t); err != nil {
			return file.Header, nil, badBackup(err)
		}
		contents[i].facts = factsOf(registry.State(), t)
	}
	return file.Header, contents, nil
}

// badBackup wraps err, which describes a problem with the file's contents, in api.ErrBadBackup.
func badBackup(err error) error {
	for _, bad := range []error{snapfile.ErrDamaged, snapfile.ErrNotSnapshot, snapfile.ErrTooNew,
		fsm.ErrCorrupt, fsm.ErrTooNew} {
		if errors.Is(err, bad) {
			return fmt.Errorf("%w: %w", api.ErrBadBackup, err)
		}
	}
	return fmt.Errorf("read backup: %w", err) // Reading failed, so the file itself may be fine.
}

// checkHeader returns an error unless the header describes the state in the file.
func checkHeader(h snapfile.Header, s *fsm.State) error {
	counts := s.Counts()
	for _, f := range []struct {
		what              string
		inHeader, inState any
	}{
		{"index", h.Index, s.Index()},
		{"fingerprint", h.Fingerprint, s.Fingerprint().String()},
		{"topics", h.Topics, counts.Topics},
		{"channels", h.Channels, counts.Channels},
		{"producers", h.Producers, counts.Producers},
		{"sessions", h.Sessions, counts.Sessions},
	} {
		if f.inHeader != f.inState {
			return fmt.Errorf("%w: its header has %s %v, its contents have %v",
				snapfile.ErrDamaged, f.what, f.inHeader, f.inState)
		}
	}
	return nil
}

// checkNames rejects invalid topic and channel names, which a genuine backup cannot contain.
func checkNames(t topicContents) error {
	if !fsm.ValidName(t.name) {
		return fmt.Errorf("%w: %q is not a valid topic name", snapfile.ErrDamaged, t.name)
	}
	for _, channel := range t.channels {
		if !fsm.ValidName(channel) {
			return fmt.Errorf("%w: %q is not a valid channel name", snapfile.ErrDamaged, channel)
		}
	}
	return nil
}
