package release

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// pack builds a deb or rpm package, as defined by nfpm.yaml, from the files that Make has staged in
// the work directory.
func (r Release) pack(work, arch, format string) error {
	here := filepath.Join(r.Root, "deploy/release")
	values := map[string]string{
		"VERSION":  r.Version,
		"ARCH":     arch,
		"WORK":     work,
		"PROGRAMS": filepath.Join(work, "linux-"+arch),
	}
	config, err := nfpm.ParseFileWithEnvMapping(filepath.Join(here, "nfpm.yaml"), func(name string) string {
		return values[name]
	})
	if err != nil {
		return fmt.Errorf("nfpm.yaml: %w", err)
	}
	info, err := config.Get(format)
	if err != nil {
		return err
	}
	info.MTime = r.Time
	for _, script := range []*string{&info.Scripts.PostInstall, &info.Scripts.PreRemove, &info.Scripts.PostRemove} {
		*script = filepath.Join(here, *script)
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	// A prerelease's version has a "~". GitHub would rename such a file, and SHA256SUMS would miss it.
	name := strings.ReplaceAll(packager.ConventionalFileName(info), "~", "-")
	f, err := os.Create(filepath.Join(r.Out, name))
	if err != nil {
		return err
	}
	if err := errors.Join(packager.Package(info, f), f.Close()); err != nil {
		return fmt.Errorf("%s: %w", format, err)
	}
	return nil
}
