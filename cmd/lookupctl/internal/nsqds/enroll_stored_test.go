package nsqds

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestStateFilesOfEarlierReleases(t *testing.T) {
	archives, err := filepath.Glob("../../../../simulation/storeddata/testdata/v[1-9]*.zip")
	if len(archives) < 3 {
		t.Fatalf("the archives are %q: %v", archives, err)
	}
	for _, name := range archives {
		t.Run(filepath.Base(name), func(t *testing.T) {
			archive, err := zip.OpenReader(name)
			if err != nil {
				t.Fatal(err)
			}
			defer archive.Close()
			var content struct {
				Replicas []struct {
					ClusterID string `json:"cluster_id"`
					Addresses struct{ TCP string }
				}
			}
			path := filepath.Join(t.TempDir(), "state")
			state, stateErr := fs.ReadFile(archive, "stopped/enroll-state")
			text, textErr := fs.ReadFile(archive, "stopped/content.json")
			err = errors.Join(stateErr, textErr, json.Unmarshal(text, &content), os.WriteFile(path, state, 0o600))
			if err != nil {
				t.Fatal(err)
			}
			replica := content.Replicas[0]
			want := []string{replica.Addresses.TCP}
			listsVoters := filepath.Base(name) != "v1.0.0.zip"
			if voters := recordedVoters(path); listsVoters && !slices.Equal(voters, want) {
				t.Errorf("the voters are %q, want %q", voters, want)
			}
			former, err := updateStateFile(path, replica.ClusterID, nil, nil)
			if err != nil || !slices.Equal(former, want) {
				t.Errorf("the former replicas are %q, want %q: %v", former, want, err)
			}
		})
	}
}
