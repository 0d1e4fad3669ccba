package doctor

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/raftlookupd/raftlookupd/cmd/internal/startfiles"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// NoteSource records which of the service's files were read, and what was left out.
func (r *Report) NoteSource(source config.Source) {
	r.Read = source.Files()
	if unchecked := source.Unchecked(); unchecked != "" {
		r.NotChecked = append(r.NotChecked, unchecked)
	}
}

// AddService checks whether this machine's service could start with its settings and the files that
// they name. Unlike Machine, it runs no check that a running replica would fail.
func (r *Report) AddService(ctx context.Context, source config.Source) {
	if source.Service == nil {
		return
	}
	r.NoteSource(source)
	if source.Service.Unsupported != "" && source.Service.Rejected == nil {
		return
	}
	cfg, err := source.Parse(io.Discard)
	var fileErrs []error
	if err == nil {
		fileErrs, _ = startfiles.Check(source, cfg) // The cluster itself reports certificates that expire.
	}
	if os.Geteuid() != 0 && errors.Is(errors.Join(err, errors.Join(fileErrs...)), fs.ErrPermission) {
		r.Read = nil
		r.NotChecked = append(r.NotChecked, "the settings of raftlookupd.service, which only root can check")
		return
	}
	found := Examine(ctx, 0, []Check{
		{checkConfiguration, nonBlocking(func() []Finding {
			if err != nil {
				return configErrors(err)
			}
			return configWarnings(cfg.Log.Warnings)
		})},
		{checkFiles, nonBlocking(func() []Finding { return fileErrors(fileErrs) })},
	})
	r.Problems += found.Problems
	r.Warnings += found.Warnings
	r.Findings = append(r.Findings, found.Findings...)
	r.Checks = append(r.Checks, found.Checks...)
	r.Steps = append(r.Steps, "the settings of this machine's replica")
	findings.Sort(r.Findings)
}
