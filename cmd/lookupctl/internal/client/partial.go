package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// PartialError reports that a replica has shown this client only a part of the registry.
type PartialError struct{ base string }

func (e *PartialError) Error() string {
	return fmt.Sprintf("%s shows this client only the topics that it may read", e.base)
}

// Partial returns a PartialError if any listing that c or one of its copies has read was filtered.
func (c *Client) Partial() error {
	if err := c.partial.Load(); err != nil {
		return err
	}
	return nil
}

func (c *Client) notePartial(base string, h http.Header) {
	if h.Get(api.PartialHeader) == "true" {
		c.partial.Store(&PartialError{base})
	}
}

// ProbeScope makes Partial notice a limit whose header is missing, as it is behind some proxies.
// Every route checks the permission for its topic parameter, and only a client without limits may read "*".
// Any other failure tells nothing, and is ignored.
func (c *Client) ProbeScope(ctx context.Context) {
	if c.Partial() != nil {
		return
	}
	ctx, cancel := c.WithTimeout(ctx)
	defer cancel()
	base := c.Serving()
	probe := c.fetch(ctx, http.MethodGet, base, "/info", Params("topic", "*"), nil)
	if HasCode(probe.err, "FORBIDDEN", "UNAUTHORIZED") {
		c.partial.Store(&PartialError{base})
	}
}
