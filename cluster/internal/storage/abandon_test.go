package storage_test

import (
	"reflect"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

func TestAbandonKeepsACopy(t *testing.T) {
	dir := compacted(t)
	before, err := inspect(dir)
	if err != nil {
		t.Fatal(err)
	}
	kept, err := storage.Abandon(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := start(dir); err != nil {
		t.Fatal(err)
	}
	if now, err := inspect(dir); err != nil || now.identity.Cluster != "" || now.identity.ID == before.identity.ID {
		t.Errorf("the replica is not blank: %+v, error %v", now.identity, err)
	}
	if copied, err := inspect(kept); err != nil || !reflect.DeepEqual(copied, before) {
		t.Errorf("the copy has %+v, error %v; want %+v", copied, err, before)
	}
}
