package fleet

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// Built is the name of the environment variable that points to a directory of prebuilt programs.
// With that directory, the suites do not each have to build the programs.
const Built = "E2E_PROGRAMS"

// Build puts raftlookupd, lookupctl and NSQ's programs into dir. The working directory must be
// inside the e2e module, and root is the root of the repository. Build flags such as -race apply to
// raftlookupd only. Without flags, Build uses the prebuilt programs if there are any.
func Build(dir, root string, flags ...string) (Programs, error) {
	p := Programs{
		Raftlookupd: filepath.Join(dir, "raftlookupd"),
		Lookupctl:   filepath.Join(dir, "lookupctl"),
		Nsqd:        filepath.Join(dir, "nsqd"),
		Nsqadmin:    filepath.Join(dir, "nsqadmin"),
		NsqToFile:   filepath.Join(dir, "nsq_to_file"),
		Nsqlookupd:  filepath.Join(dir, "nsqlookupd"),
	}
	if built := os.Getenv(Built); built != "" && len(flags) == 0 {
		return p, link(built, dir)
	}
	var env []string
	if len(flags) > 0 {
		// -race requires cgo.
		env = append(env, "CGO_ENABLED=1")
	}
	return p, errors.Join(run(".", nil, "build", "-o", dir, "tool"),
		run(root, nil, "build", "-o", dir, "./cmd/lookupctl"),
		run(root, env, append(append([]string{"build", "-o", dir}, flags...), "./cmd/raftlookupd")...))
}

func run(dir string, env []string, args ...string) error {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(append(os.Environ(), "GOWORK=off"), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %v in %s: %w\n%s", args, dir, err, out)
	}
	return nil
}

// link hard-links the files of one directory into another, or copies them if that fails.
func link(from, to string) error {
	files, err := os.ReadDir(from)
	for _, f := range files {
		source, target := filepath.Join(from, f.Name()), filepath.Join(to, f.Name())
		if err := os.Link(source, target); err == nil || errors.Is(err, fs.ErrExist) {
			continue
		}
		program, err := os.ReadFile(source)
		if err := errors.Join(err, os.WriteFile(target, program, 0o755)); err != nil {
			return err
		}
	}
	return err
}
