package features

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

const channelsPerBackupTopic = 1000

// generateBackup returns a snapshot file in which every topic has the same channels, with names of
// the maximum length.
func generateBackup(t *testing.T, topics int) []byte {
	t.Helper()
	registry := fsm.New()
	header := fsm.Header{Replica: "generator", Incarnation: 1, First: 1}
	apply := func(count int, encoded []byte) {
		outcome, err := registry.Apply(registry.Head().Index()+1, header.AppendEntry(nil, count, encoded))
		if err != nil || outcome.Err != nil {
			t.Fatalf("apply: %v, %+v", err, outcome)
		}
		header.First += uint64(count)
	}
	open := fsm.OpenReplica(header.Replica)
	apply(1, fsm.AppendChange(nil, &open))
	for topic := range topics {
		var encoded []byte
		for channel := range channelsPerBackupTopic {
			c := fsm.CreateChannel(fmt.Sprint("t", topic), fmt.Sprintf("%064d", channel))
			encoded = fsm.AppendChange(encoded, &c)
		}
		apply(channelsPerBackupTopic, encoded)
	}

	state := registry.State()
	var file bytes.Buffer
	w, err := snapfile.NewWriter(&file, snapfile.Header{
		ClusterID:   "generated",
		Index:       state.Index(),
		Fingerprint: state.Fingerprint().String(),
		Topics:      state.Counts().Topics,
		Channels:    state.Counts().Channels,
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = state.WriteTo(w)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// TestLargeRestore previews and restores a large backup under a memory cap. With E2E_LONG=1 the file
// is just below the limit of 256 MiB.
func TestLargeRestore(t *testing.T) {
	t.Parallel()
	topics, memory := 300, 128*mebibyte
	if os.Getenv("E2E_LONG") == "1" {
		topics, memory = 4100, 2048*mebibyte
	}
	l := startCapped(t, memory)
	file := generateBackup(t, topics)
	client := http.Client{Timeout: 5 * time.Minute}
	defer client.CloseIdleConnections()
	for _, path := range []string{"/cluster/restore/preview", "/cluster/restore"} {
		began := time.Now()
		response, err := client.Post("http://"+l.HTTP+path+"?force=true", "", bytes.NewReader(file))
		if err != nil {
			t.Fatal(err)
		}
		var report api.RestoreReport
		err = errors.Join(json.NewDecoder(response.Body).Decode(&report), response.Body.Close())
		if err != nil || report.TopicsCreated != topics || report.ChannelsCreated != topics*channelsPerBackupTopic {
			t.Fatalf("%s: %s, %+v, %v", path, response.Status, report, err)
		}
		t.Logf("%s of %.1f MiB took %s", path, float64(len(file))/mebibyte, time.Since(began))
	}
}
