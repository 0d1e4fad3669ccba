//go:build !linux

package netlab

import "github.com/raftlookupd/raftlookupd/testkit/subprocess"

func checkSyncs() error { return ErrNotPermitted }

func (*syncs) start(func() (*subprocess.Process, error)) (*subprocess.Process, error) {
	return nil, ErrNotPermitted
}
