package release

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/deploy/release/documents"
	"github.com/raftlookupd/raftlookupd/tools/licences"
)

// Target is a platform for which programs are built.
type Target struct{ OS, Arch string }

// String returns the target as in "linux/amd64".
func (t Target) String() string { return t.OS + "/" + t.Arch }

// Targets returns the platforms for which NSQ is released.
func Targets() []Target {
	return []Target{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"},
		{"freebsd", "amd64"}, {"windows", "amd64"}}
}

// Release holds the inputs of a release build.
type Release struct {
	// Root is the repository's directory.
	Root string
	// Out is the output directory. Files that are already there also get a checksum.
	Out string
	// Version is a semantic version without the leading "v".
	Version string
	Time    time.Time
	Targets []Target
}

// Make builds all artifacts. It needs Go, and network access for modules that are not cached.
func (r Release) Make() error {
	work, err := os.MkdirTemp("", "raftlookupd-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := os.MkdirAll(r.Out, 0o755); err != nil {
		return err
	}
	builds, packs := []func() error{func() error { return r.stage(work) }}, []func() error{}
	for _, t := range r.Targets {
		programs := filepath.Join(work, t.OS+"-"+t.Arch)
		builds = append(builds, func() error {
			fmt.Println("build", t)
			if err := r.goBuild(t, programs, "./cmd/..."); err != nil {
				return fmt.Errorf("%s: %w", t, err)
			}
			return nil
		})
		folders := []string{programs, filepath.Join(work, "common")}
		if t.OS == "linux" {
			folders = append(folders, filepath.Join(work, "linux"))
			packs = append(packs, func() error {
				return r.pack(work, t.Arch, "deb")
			}, func() error { return r.pack(work, t.Arch, "rpm") })
		}
		packs = append(packs, func() error { return r.archive(t, folders) })
	}
	if err := atOnce(builds); err != nil {
		return err
	}
	if err := atOnce(packs); err != nil {
		return err
	}
	return r.writeChecksums()
}

// atOnce runs tasks concurrently, one per CPU at a time, and returns all their errors.
func atOnce(tasks []func() error) error {
	var all sync.WaitGroup
	errs, running := make([]error, len(tasks)), make(chan struct{}, runtime.NumCPU())
	for i, task := range tasks {
		running <- struct{}{}
		all.Go(func() {
			errs[i] = task()
			<-running
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// stage writes the files that accompany the programs. Common files go to work/common, Linux files
// to work/linux, and files for packages to work/packaged. stage also writes the SBOM.
func (r Release) stage(work string) error {
	modules, err := r.modules()
	if err != nil {
		return err
	}
	files := map[string]string{
		"common/man/raftlookupd.8": "docs/man/raftlookupd.8",
		"common/man/lookupctl.1":   "docs/man/lookupctl.1",
		"common/LICENSE":           "LICENSE",
	}
	units, err := os.ReadDir(filepath.Join(r.Root, "deploy/systemd"))
	if err != nil {
		return err
	}
	for _, unit := range units {
		files["linux/systemd/"+unit.Name()] = "deploy/systemd/" + unit.Name()
	}
	for to, from := range files {
		text, err := os.ReadFile(filepath.Join(r.Root, from))
		if err := errors.Join(err, write(filepath.Join(work, to), text)); err != nil {
			return err
		}
		if filepath.Ext(from) == ".service" {
			// Packages must not install into /usr/local.
			text = bytes.ReplaceAll(text, []byte("/usr/local/bin/"), []byte("/usr/bin/"))
			if err := write(filepath.Join(work, "packaged", filepath.Base(from)), text); err != nil {
				return err
			}
		}
	}
	return errors.Join(write(filepath.Join(work, "common/THIRD-PARTY-LICENSES.txt"), licences.Text(modules)),
		r.writeSBOM(modules),
		r.stageDocuments(work), r.stageCompletions(work))
}

// modules returns the modules that are linked into the programs on any target.
func (r Release) modules() ([]licences.Module, error) {
	var platforms []licences.Go
	for _, t := range r.Targets {
		platforms = append(platforms, func(args ...string) ([]byte, error) { return output(r.command(t, args...)) })
	}
	return licences.Modules(platforms...)
}

// stageDocuments stages two copies of the documentation. The copy for archives goes with the common
// files, and the copy for packages goes to work/packaged/documents.
func (r Release) stageDocuments(work string) error {
	archived, archivedErr := documents.Archived(r.Root)
	installed, installedErr := documents.Installed(r.Root)
	if err := errors.Join(archivedErr, installedErr); err != nil {
		return err
	}
	const unit = "secure/systemd.conf"
	err := write(filepath.Join(work, "linux", unit), archived[unit])
	delete(archived, unit)
	return errors.Join(err, documents.Write(filepath.Join(work, "common"), archived),
		documents.Write(filepath.Join(work, "packaged/documents"), installed))
}

// stageCompletions generates the shell completions with a lookupctl that is built for this machine.
func (r Release) stageCompletions(work string) error {
	host := filepath.Join(work, "host")
	if err := r.goBuild(Target{}, host, "./cmd/lookupctl"); err != nil {
		return err
	}
	for shell, file := range map[string]string{
		"bash": "lookupctl.bash",
		"zsh":  "_lookupctl",
		"fish": "lookupctl.fish",
	} {
		text, err := output(exec.Command(filepath.Join(host, "lookupctl"), "completion", shell))
		if err := errors.Join(err, write(filepath.Join(work, "common/completions", file), text)); err != nil {
			return err
		}
	}
	return nil
}

// goBuild builds static programs for a target into the output directory. The zero Target means this
// machine.
func (r Release) goBuild(t Target, out, packages string) error {
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	_, err := output(r.command(t, "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w",
		"-o", out+string(filepath.Separator), packages))
	return err
}

// command returns a go command for a target. The command ignores local settings that would change
// the binaries.
func (r Release) command(t Target, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir = r.Root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off", "GOEXPERIMENT=", "GOAMD64=v1",
		"GOARM64=v8.0", "GOOS="+t.OS, "GOARCH="+t.Arch)
	return cmd
}

// output runs a command and returns what it prints. If the command fails, the error contains what
// the command printed to stderr.
func output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, stderr.Bytes())
	}
	return out, err
}

// write writes a file, creating its directory if necessary.
func write(path string, text []byte) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, text, 0o644))
}

// writeChecksums writes SHA256SUMS, for sha256sum -c.
func (r Release) writeChecksums() error {
	files, err := os.ReadDir(r.Out)
	if err != nil {
		return err
	}
	var sums bytes.Buffer
	for _, f := range files {
		content, err := os.ReadFile(filepath.Join(r.Out, f.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), f.Name())
	}
	return write(filepath.Join(r.Out, "SHA256SUMS"), sums.Bytes())
}
