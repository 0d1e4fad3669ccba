package httpapi

import (
	"net/http"

	"github.com/raftlookupd/raftlookupd/httpapi/openapi"
)

// describe serves the OpenAPI description.
func (s *Server) describe(http.ResponseWriter, *http.Request) response {
	return response{code: http.StatusOK, form: formJSON, body: openapi.JSON()}
}
