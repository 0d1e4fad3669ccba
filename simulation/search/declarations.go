package search

import (
	"fmt"
	"net/http"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// createWith creates a channel at a node, and reports whether a member has acknowledged that. header says what the
// client means by it, and is "" for a plain request.
func (g *group) createWith(header string, at *node, name entry) bool {
	g.noteCreation(name, false)
	request, err := http.NewRequestWithContext(g.ctx, http.MethodPost,
		fmt.Sprintf("http://%s/channel/create?%s", at.HTTPAddress(), query(name)), nil)
	g.Must(err)
	if header != "" {
		request.Header.Set(header, "true")
	}
	var response simulation.Response
	g.block(func() { response, err = simulation.Send(g.Operator.NewProcess(), request) })
	g.Logf("create %s at %s with the header %q: %d %v", name, at, header, response.Code, err)
	at.observe()
	return err == nil && response.Code == http.StatusOK && at.isMember() && !at.retired
}
