package diagnosis

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"regexp"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// sharedKey matches the keys in keys.json.
var sharedKey = regexp.MustCompile(`"[A-Za-z0-9+/]{43}="`)

// checksum matches a JSON file's checksum field, which has to be removed when the file is edited.
var checksum = regexp.MustCompile(`,\s*"checksum":\s*"[^"]*"`)

// changeKeys replaces the third replica's shared keys with different ones.
func (s *scene) changeKeys() error {
	r := s.Replicas[2]
	// The keys are not required until every replica has confirmed them.
	if _, err := fleet.Until(s.ctx, stepTimeout, s.keysConfirmed); err != nil {
		return err
	}
	file := filepath.Join(r.DataPath(), "keys.json")
	_, err := r.Process.Stop(s.ctx)
	text, failed := os.ReadFile(file)
	text = checksum.ReplaceAll(text, nil)
	other := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("k"), 32))
	return errors.Join(err, failed, os.WriteFile(file, sharedKey.ReplaceAll(text, []byte(`"`+other+`"`)), 0o600),
		r.Start())
}

// keysConfirmed returns an error until every replica has confirmed the shared keys to the leader.
func (s *scene) keysConfirmed() error {
	response, err := s.Replicas[0].Get(s.ctx, "/cluster/keyring")
	if err != nil {
		return err
	}
	var keyring api.Keyring
	if json.Unmarshal(response.Body, &keyring) != nil || len(keyring.Keys) == 0 || len(keyring.Waiting) > 0 {
		return fmt.Errorf("the keys are not confirmed: %s", response.Body)
	}
	return nil
}

// changeLog alters an entry in the third replica's log, as a memory error before checksumming
// would. It then transfers leadership, which makes all replicas compare their registries.
func (s *scene) changeLog() error {
	const right, wrong = "made-right", "made-wrong"
	r := s.Replicas[2]
	if err := s.Replicas[0].Create(s.ctx, right); err != nil {
		return err
	}
	if _, err := fleet.Until(s.ctx, stepTimeout, func() error {
		_, err := r.Producers(s.ctx, right)
		return err
	}); err != nil {
		return err
	}
	r.Process.Kill()
	if err := errors.Join(replaceInLog(r.DataPath(), right, wrong), r.Start()); err != nil {
		return err
	}
	_, err := fleet.Until(s.ctx, stepTimeout, func() error { return r.Ready(s.ctx) })
	return errors.Join(err, s.Replicas[0].Transfer(s.ctx, s.Replicas[1]))
}

// replaceInLog replaces text in the entries of a Raft log and fixes their checksums.
func replaceInLog(dataPath, text, by string) error {
	log, err := raftlog.Open(dataPath, false)
	if err != nil {
		return err
	}
	index, err := log.FirstIndex()
	last, failed := log.LastIndex()
	for err = errors.Join(err, failed); err == nil && index <= last; index++ {
		var entry raft.Log
		if err = log.GetLog(index, &entry); err != nil || !bytes.Contains(entry.Data, []byte(text)) {
			continue
		}
		body := bytes.Replace(entry.Data[:len(entry.Data)-crc32.Size], []byte(text), []byte(by), 1)
		entry.Data = binary.BigEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
		err = log.StoreLog(&entry)
	}
	return errors.Join(err, log.Close())
}
