package httpapi

import (
	"net/http"

	"github.com/julienschmidt/httprouter"
)

// rejectWebPages wraps the handler of a route that may change something, so that it rejects requests from
// browsers, which send a form to any address that their machine can reach. Unlike http.CrossOriginProtection,
// it also rejects the same origin, which DNS rebinding can forge. The console never writes.
func (s *Server) rejectWebPages(e entry, next httprouter.Handle) httprouter.Handle {
	if e.Method == http.MethodGet {
		return next
	}
	return func(w http.ResponseWriter, r *http.Request, p httprouter.Params) {
		if _, isFromPage := r.Header["Origin"]; !isFromPage {
			next(w, r, p)
			return
		}
		s.reject(e, errorWithReason(http.StatusForbidden, "FORBIDDEN",
			"a web page may not change anything: send the request without an Origin header"))(w, r, p)
	}
}
