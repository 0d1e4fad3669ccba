package httpapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	snapshotPath = "/cluster/snapshot"
	restorePath  = "/cluster/restore"
	// previewPath is a separate route instead of a parameter of restorePath, because a replica of
	// an earlier release would ignore the parameter and restore the file.
	previewPath = "/cluster/restore/preview"
	// chunkBytes is the size of the chunks in which a snapshot is sent. Each chunk gets its own
	// WriteTimeout.
	chunkBytes = 64 << 10
)

// Backups saves and restores the whole registry.
type Backups interface {
	// Backup returns the registry's index and a function that writes the registry as of that index.
	// Backup blocks for at most 250 ms, and the returned function blocks only on its writer.
	Backup(ctx context.Context) (index uint64, write func(io.Writer) error, err error)
	// RestoreBackup replaces the registry's topics and channels with the ones in a backup. If the
	// foreign argument is true, the backup may come from another cluster. The method reads the
	// whole body before it changes anything, and wraps any read error. The call blocks until the
	// restore is complete or ctx is canceled. The history attributes the changes to the given
	// requester.
	RestoreBackup(ctx context.Context, by fsm.Requester, body io.Reader, foreign bool) (api.RestoreReport, error)
	// PreviewRestore reports what RestoreBackup would do, and changes nothing.
	PreviewRestore(ctx context.Context, body io.Reader, foreign bool) (api.RestoreReport, error)
}

func (s *Server) snapshot(w http.ResponseWriter, r *http.Request, _ query) response {
	index, write, err := s.cfg.Replica.Backup(r.Context())
	if err != nil {
		return s.adminResponse(w, r, "", err, nil)
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", fmt.Sprintf(`attachment; filename="raftlookupd-%d.snapshot"`, index))
	if err := write(chunkWriter{s, w}); err != nil {
		s.log.Warn("HTTP: failed to send a snapshot", "to", r.RemoteAddr, "error", err)
		// Set a deadline in the past, so that net/http cannot write the final chunk of the body.
		// The client then sees an error, instead of mistaking a truncated file for a complete one.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0))
	}
	return response{code: http.StatusOK, form: formSent}
}

// chunkWriter writes a stream in chunks, and renews the write timeout for each.
type chunkWriter struct {
	s *Server
	w http.ResponseWriter
}

func (c chunkWriter) Write(b []byte) (written int, err error) {
	for len(b) > 0 && err == nil {
		var n int
		c.s.renewWrite(c.w)
		n, err = c.w.Write(b[:min(len(b), chunkBytes)])
		b, written = b[n:], written+n
	}
	return written, err
}

// restore serves restorePath and previewPath.
func (s *Server) restore(w http.ResponseWriter, r *http.Request) response {
	q, err := parseQuery(r.URL.RawQuery)
	if err != nil {
		return responseInvalidRequest
	}
	force, ok := q.force()
	if !ok {
		return responseInvalidForce
	}
	var report api.RestoreReport
	outcome := "RESTORED"
	if r.URL.Path == previewPath {
		outcome = "PREVIEWED"
		report, err = s.cfg.Replica.PreviewRestore(r.Context(), r.Body, force)
	} else {
		report, err = s.cfg.Replica.RestoreBackup(r.Context(), requesterOf(r), r.Body, force)
	}
	return s.adminResponse(w, r, "", restoreError(err), restoreResult{Message: outcome, RestoreReport: report})
}

// restoreResult is the body of restorePath and previewPath.
type restoreResult struct {
	Message string `json:"message"`
	api.RestoreReport
}

// restoreError extends an error about the request body to say that nothing was restored.
func restoreError(err error) error {
	var limit *api.Error
	if (errors.Is(err, errBadBody) || errors.Is(err, errBodyTooLarge)) && errors.As(err, &limit) {
		return api.Errorf(limit, "nothing was restored: %s", limit.Reason)
	}
	return err
}
