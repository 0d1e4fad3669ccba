package storeddata

import (
	"archive/zip"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// releases holds the releases that have an archive. The list keeps one from going missing unnoticed.
var releases = []string{"v0.1.0", "v0.2.0", "v0.3.0", "v0.4.0", "v0.5.0", "v1.0.0", "v1.0.1", "v1.4.4", "v1.5.0"}

// fixture is a directory of an archive.
type fixture struct {
	Content
	*simulation.World
	release, scenario string
	files             fs.FS
}

// forFixtures runs a simulation for each directory that has the given file. Its clock starts a few seconds
// after the release was stopped.
func forFixtures(t *testing.T, file string, test func(fixture)) {
	archives, err := filepath.Glob("testdata/*.zip")
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases {
		if !slices.Contains(archives, filepath.Join("testdata", release+".zip")) {
			t.Errorf("%s has no archive", release)
		}
	}
	for _, name := range archives {
		archive, err := zip.OpenReader(name)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { archive.Close() })
		found, err := fs.Glob(archive, "*/"+file)
		if len(found) == 0 {
			t.Errorf("%s has no %s: %v", name, file, err)
		}
		for _, match := range found {
			f := fixture{release: strings.TrimSuffix(filepath.Base(name), ".zip"), scenario: path.Dir(match)}
			t.Run(f.release+"/"+f.scenario, func(t *testing.T) {
				t.Parallel()
				f.simulate(t, archive, test)
			})
		}
	}
}

func (f fixture) simulate(t *testing.T, archive fs.FS, test func(fixture)) {
	stopped, err := f.load(archive)
	if err != nil {
		t.Fatal(err)
	}
	simulation.RunAt(t, stopped.Add(5*time.Second), func(w *simulation.World) {
		f.World = w
		test(f)
	})
}

func (f *fixture) load(archive fs.FS) (stopped time.Time, err error) {
	if f.files, err = fs.Sub(archive, f.scenario); err != nil {
		return stopped, err
	}
	info, err := fs.Stat(f.files, ContentFile)
	if err != nil {
		return stopped, err
	}
	text, err := fs.ReadFile(f.files, ContentFile)
	return info.ModTime(), errors.Join(err, json.Unmarshal(text, &f.Content))
}

// install gives each data path to a stopped replica of this version.
func (f fixture) install() simulation.Cluster {
	c := f.AddCluster("r", len(f.Content.Replicas))
	for _, r := range c {
		dataPath, err := fs.Sub(f.files, r.Name())
		f.Must(err)
		f.Must(os.CopyFS(r.DataPath(), dataPath))
	}
	return c
}

func (f fixture) start(c simulation.Cluster) {
	for _, r := range c {
		f.Must(r.Start())
	}
	f.Await("the cluster is healthy, and uses the newest format", func() error {
		status, err := c[0].Status()
		if err == nil && status.Registry.EntryFormat != fsm.MaxFormat {
			err = fmt.Errorf("the format is %d", status.Registry.EntryFormat)
		}
		return errors.Join(err, c.Healthy())
	})
}

func TestDataPathsOpenWhole(t *testing.T) {
	t.Parallel()
	forFixtures(t, ContentFile, func(f fixture) {
		c := f.install()
		f.start(c)
		for i, r := range c {
			var registry Registry
			f.Must(r.GetJSON(fmt.Sprint("/cluster/fingerprint?index=", f.Registry.Index), &registry))
			f.compare(r.Name()+"'s registry", f.Registry, registry)
			f.checkIdentity(r, f.Content.Replicas[i])
			f.checkResponses(r)
		}
		f.checkKeys(c[0])
		f.checkUndelete(c[0])

		// No nsqd reconnects, so their stored sessions must expire. Every name stays.
		f.AwaitWithin(3*time.Minute, "the nsqds expire", func() error {
			nsqds, err := c[0].Lookup("orders")
			if err == nil && len(nsqds) > 0 {
				err = fmt.Errorf("%q are listed", nsqds)
			}
			return err
		})
		for _, r := range c {
			f.Must(r.Stop())
		}
		f.start(c)
		f.checkNames(c[0], f.durableNames())
	})
}

// Any replica's data path must do as the only survivor.
func TestDataPathsCanBeRecovered(t *testing.T) {
	t.Parallel()
	forFixtures(t, "r3", func(f fixture) {
		survivor := f.install()[2]
		_, err := survivor.Recover(true)
		f.Must(err)
		survivor.Flags = nil
		f.start(simulation.Cluster{survivor})
		f.checkNames(survivor, f.durableNames())
	})
}

func TestBackupsRestoreWhole(t *testing.T) {
	t.Parallel()
	forFixtures(t, "backup.snap", func(f fixture) {
		dir := f.TempDir()
		f.Must(os.CopyFS(dir, f.files))
		r := f.StartCluster(1)[0]
		_, err := r.Lookupctl("snapshot", "restore", "--force", filepath.Join(dir, "backup.snap"))
		f.Must(err)
		want := f.durableNames()
		delete(want, "declared#ephemeral") // A restore creates no ephemeral topic.
		f.checkNames(r, want)
	})
}

func (f fixture) checkIdentity(r *simulation.Replica, want Replica) {
	var got Replica
	f.Must(r.GetJSON("/cluster/status", &got))
	if got.Term <= want.Term {
		f.Errorf("%s is in term %d, after %d", r, got.Term, want.Term)
	}
	got.Term, got.Addresses = want.Term, want.Addresses
	f.compare(r.Name()+"'s identity", want, got)
}

func (f fixture) checkResponses(r *simulation.Replica) {
	for target, want := range f.Responses {
		var got map[string]any
		f.Must(r.GetJSON(target, &got))
		if records, isHistory := got["records"].([]any); isHistory {
			// The history has grown since.
			stored := want.(map[string]any)["records"].([]any)
			got = map[string]any{"records": records[:min(len(records), len(stored))]}
			want = map[string]any{"records": stored}
		}
		if pauses, isPauses := want.(map[string]any)["pauses"].([]any); isPauses && f.release == "v1.5.0" {
			// 1.5.0 stored no declarations, and took a channel that was posted after the pause for one.
			pause := maps.Clone(pauses[0].(map[string]any))
			isLater := func(channel any) bool { return channel == "after-the-snapshot" }
			pause["channels"] = slices.DeleteFunc(slices.Clone(pause["channels"].([]any)), isLater)
			want = map[string]any{"pauses": append([]any{pause}, pauses[1:]...)}
		}
		f.compare(r.Name()+"'s "+target, want, got)
	}
	if f.Drained != nil {
		var nsqds struct{ Drained any }
		f.Must(r.GetJSON("/cluster/nsqds", &nsqds))
		f.compare(r.Name()+"'s drained nsqds", f.Drained, nsqds.Drained)
	}
}

func (f fixture) checkKeys(r *simulation.Replica) {
	var keyring struct{ Keys []Key }
	f.Must(r.GetJSON("/cluster/keyring", &keyring))
	for _, key := range f.Keys {
		if !slices.Contains(keyring.Keys, key) {
			f.Errorf("the keys are %v, without %v", keyring.Keys, key)
		}
	}
}

// checkUndelete undoes the deletion of a topic, and deletes it again.
func (f fixture) checkUndelete(r *simulation.Replica) {
	// The snapshots of these releases do not hold the names that a deletion removed.
	if f.scenario == "hole" || (f.scenario == "snapshot" && slices.Contains(releases[:4], f.release)) {
		return
	}
	var deleted struct{ Channels []string }
	f.Must(r.Post("/topic/undelete?topic=deleted"))
	f.Must(r.GetJSON("/channels?topic=deleted", &deleted))
	f.compare("the undeleted channels", []string{"one", "two"}, deleted.Channels)
	f.Must(r.Post("/topic/delete?topic=deleted"))
}

// checkNames compares the topics and channels, apart from ephemeral channels, which go with their nsqds.
func (f fixture) checkNames(r *simulation.Replica, want map[string][]string) {
	var got struct{ Channels map[string][]string }
	f.Must(r.GetJSON("/topics?channels=true", &got))
	isEphemeral := func(name string) bool { return strings.HasSuffix(name, "#ephemeral") }
	for topic, channels := range got.Channels {
		got.Channels[topic] = slices.DeleteFunc(channels, isEphemeral)
	}
	f.compare(r.Name()+"'s names", want, got.Channels)
}

// durableNames returns the names that e2e/cmd/freeze creates, and that outlast the nsqds.
func (f fixture) durableNames() map[string][]string {
	want := map[string][]string{
		"clicks":             {},
		"declared#ephemeral": {"durable"},
		"dropped":            {},
		"empty":              {},
		"idle":               {"waiting"},
		"orders":             {"archive", "billing", "declared"},
	}
	if f.scenario == "snapshot" || f.scenario == "hole" {
		want["orders"] = slices.Insert(want["orders"], 0, "after-the-"+f.scenario)
	}
	return want
}

func (f fixture) compare(what string, want, got any) {
	if !includes(got, want) {
		f.Errorf("%s:\n got %+v\nwant %+v", what, got, want)
	}
}

// includes reports whether two values are equal, apart from the fields that a JSON object has gained.
func includes(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		object, isObject := got.(map[string]any)
		for name, value := range want {
			if !includes(object[name], value) {
				return false
			}
		}
		return isObject
	case []any:
		list, isList := got.([]any)
		return isList && slices.EqualFunc(list, want, includes)
	}
	return reflect.DeepEqual(got, want)
}
