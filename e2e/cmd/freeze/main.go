// Command freeze lets the programs of a release write their stored data, and packs it into the archive
// that the tests in simulation/storeddata open. Run it in the e2e directory:
//
//	go run ./cmd/freeze v1.5.0
//
// Package storeddata describes the archive.
package main

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

const root = ".."

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: go run ./cmd/freeze TAG")
	}
	if err := freeze(os.Args[1]); err != nil {
		log.Fatal("freeze: ", err)
	}
}

func freeze(tag string) error {
	archive := filepath.Join(root, "simulation", "storeddata", "testdata", tag+".zip")
	if _, err := os.Stat(archive); err == nil {
		return fmt.Errorf("%s exists; delete it first if you mean to replace it", archive)
	}
	program, err := releases.Build(filepath.Join(root, "releases"), root, releases.Cache(), tag)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "freeze-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, s := range scenarios {
		if s.onlyFor != "" && s.onlyFor != tag {
			continue
		}
		c := newCluster(tag, program, filepath.Join(dir, s.name), s.replicas)
		err := s.play(c)
		if err = errors.Join(err, c.stop(os.Kill)); err != nil {
			return fmt.Errorf("%s: %w\nThe replicas' logs:\n%s", s.name, err, c.logs())
		}
	}
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	if err := errors.Join(w.AddFS(os.DirFS(dir)), w.Close()); err != nil {
		return err
	}
	return os.WriteFile(archive, packed.Bytes(), 0o644)
}
