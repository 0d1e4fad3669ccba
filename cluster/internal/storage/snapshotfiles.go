package storage

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// These constants name the files of a snapshot. hashicorp/raft defines the names and the formats.
// This package reads the files directly, because opening the library's snapshot store writes to the
// directory.
const (
	snapshotMeta  = "meta.json"
	snapshotState = "state.bin"
)

// snapshotFiles describes one snapshot on disk.
type snapshotFiles struct {
	raft.SnapshotMeta
	// CRC is the checksum of snapshotState.
	CRC []byte

	dir     string
	rawMeta []byte
}

// readSnapshotMeta parses the metadata of the snapshot in dir. No checksum is verified.
func readSnapshotMeta(dir string) (*snapshotFiles, error) {
	raw, err := readSmallFile(filepath.Join(dir, snapshotMeta))
	if err != nil {
		return nil, err
	}
	s := &snapshotFiles{dir: dir, rawMeta: raw}
	if err := json.Unmarshal(raw, s); err != nil {
		return nil, err
	}
	if s.Version < raft.SnapshotVersionMin || s.Version > raft.SnapshotVersionMax {
		return nil, fmt.Errorf("unknown version %d", s.Version)
	}
	return s, nil
}

// verifyMeta verifies the checksum of the metadata, which holds the cluster's configuration.
func (s *snapshotFiles) verifyMeta() error {
	if _, err := verifyJSON(s.rawMeta); err != nil {
		return fmt.Errorf("%s: %w", snapshotMeta, err)
	}
	return nil
}

// readState verifies the checksum and the size of the state. readState then passes the state to the
// read callback, which may be nil.
func (s *snapshotFiles) readState(read func(io.Reader) error) error {
	f, err := os.Open(filepath.Join(s.dir, snapshotState))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	size, err := io.Copy(sum, f)
	switch {
	case err != nil:
		return err
	case !bytes.Equal(sum.Sum(nil), s.CRC):
		return fmt.Errorf("%s: %w", snapshotState, errChecksum)
	case size != s.Size:
		return errors.New("its meta.json has the wrong size")
	case read == nil:
		return nil
	}
	return read(bufio.NewReader(io.NewSectionReader(f, 0, size)))
}

// finishSnapshot adds a checksum to the metadata that the library has written, and gives the
// snapshot's files the same owner as the data path.
func (d *DataPath) finishSnapshot(id string) error {
	dir := filepath.Join(d.Path(SnapshotDir), id)
	d.adopt(dir, filepath.Join(dir, snapshotMeta), filepath.Join(dir, snapshotState))
	raw, err := readSmallFile(filepath.Join(dir, snapshotMeta))
	if err != nil {
		return err
	}
	return d.Replace(filepath.Join(SnapshotDir, id, snapshotMeta), addJSONChecksum(raw))
}
