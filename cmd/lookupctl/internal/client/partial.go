package client

import (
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
