package ctl

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/history"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

// openSnapshot opens the named file, or standard input if the name is -.
func (p *program) openSnapshot(path string) (io.ReadCloser, error) {
	if path == "-" {
		if stdin, ok := p.stdin.(*os.File); ok && output.IsTerminal(stdin) {
			return nil, usagef("a snapshot is binary and cannot be read from a terminal; specify a file or use a pipe")
		}
		return io.NopCloser(p.stdin), nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	return file, nil
}

// loadSnapshot verifies a snapshot, and returns its content in a form that can be read repeatedly
// while source is open. A pipe can be read only once, so its content is held in memory.
func loadSnapshot(path string, source io.Reader) (Saved, *io.SectionReader, error) {
	if file, ok := source.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			found, err := inspectSnapshot(path, io.NewSectionReader(file, 0, info.Size()))
			return found, io.NewSectionReader(file, 0, found.Bytes), err
		}
	}
	var held bytes.Buffer
	found, err := inspectSnapshot(path, io.TeeReader(source, &held))
	return found, io.NewSectionReader(bytes.NewReader(held.Bytes()), 0, found.Bytes), err
}

// inspectSnapshot verifies and describes the snapshot that source reads from the named file.
func inspectSnapshot(path string, source io.Reader) (Saved, error) {
	var n atomic.Int64
	var drained []fsm.Drained
	f, err := snapfile.NewReader(&client.ProgressReader{Reader: source, N: &n, OnProgress: func() {}})
	if err == nil {
		// The checksum decides whether the file is intact. Only a later release writes another kind of body.
		drained, _ = fsm.ReadDrained(f)
		_, err = io.Copy(io.Discard, f)
	}
	if err != nil {
		return Saved{}, fmt.Errorf("read snapshot %s: %w", path, err)
	}
	found := Saved{File: path, Bytes: n.Load(), Snapshot: f.Header}
	for _, d := range drained {
		name := history.Producer(d.Producer).String()
		found.Drained = append(found.Drained, api.Drained{Producer: name, Node: d.Node, Reason: d.Reason})
	}
	return found, nil
}

// verifySnapshot verifies a snapshot by reading r to the end, and returns its header.
func verifySnapshot(r io.Reader) (snapfile.Header, error) {
	f, err := snapfile.NewReader(r)
	if err != nil {
		return snapfile.Header{}, err
	}
	_, err = io.Copy(io.Discard, f)
	return f.Header, err
}
