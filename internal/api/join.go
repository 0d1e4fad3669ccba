package api

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Destination is a replica of the cluster that another replica was told to join.
type Destination struct {
	ID string `json:"id"`
	// HTTP is the host:port that the replica advertises to clients.
	HTTP string `json:"http"`
}

// OwnRegistryError rejects a join only because the replica would lose its registry. A replica cannot read
// another cluster's, so the client compares the two, and repeats the request with a RegistryDigest.
type OwnRegistryError struct {
	Rejection   error
	Destination Destination
}

func (e *OwnRegistryError) Error() string { return e.Rejection.Error() }
func (e *OwnRegistryError) Unwrap() error { return e.Rejection }

// RegistryDigest identifies the part of a registry that nsqds would not register again: the topics and channels
// that are not ephemeral, and the drained nsqds. The order of the lists does not matter.
func RegistryDigest(channelsByTopic map[string][]string, drained []string) string {
	isEphemeral := func(name string) bool { return strings.HasSuffix(name, "#ephemeral") }
	sum := sha256.New()
	for _, topic := range slices.DeleteFunc(slices.Sorted(maps.Keys(channelsByTopic)), isEphemeral) {
		channels := slices.DeleteFunc(slices.Sorted(slices.Values(channelsByTopic[topic])), isEphemeral)
		_, _ = fmt.Fprintf(sum, "%q%q", topic, channels)
	}
	_, _ = fmt.Fprintf(sum, "%q", slices.Sorted(slices.Values(drained)))
	return hex.EncodeToString(sum.Sum(nil))
}
