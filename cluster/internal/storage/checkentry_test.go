package storage

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestDecodeConfiguration(t *testing.T) {
	const staging = raft.Nonvoter + 1
	for second, valid := range map[raft.Server]bool{
		{ID: "b", Address: "b"}:                        true,
		{ID: "b", Address: "b", Suffrage: staging}:     true,
		{ID: "b", Address: "b", Suffrage: staging + 1}: false,
		{ID: "b"}:               false,
		{Address: "b"}:          false,
		{ID: "b", Address: "a"}: false,
		{ID: "a", Address: "b"}: false,
	} {
		c := raft.Configuration{Servers: []raft.Server{{ID: "a", Address: "a"}, second}}
		if _, err := DecodeConfiguration(raft.EncodeConfiguration(c)); (err == nil) != valid {
			t.Errorf("%+v: error %v", second, err)
		}
	}
}
