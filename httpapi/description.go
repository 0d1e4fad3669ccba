package httpapi

import (
	"net/http"

	"github.com/raftlookupd/raftlookupd/httpapi/openapi"
)

// describe serves the OpenAPI description.
func (s *Server) describe(_ http.ResponseWriter, r *http.Request) response {
	body, err := openapi.JSON()
	if err != nil {
		return s.requestError(r, err)
	}
	return response{code: http.StatusOK, form: formJSON, body: body}
}
