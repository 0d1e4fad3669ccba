package httpapi

import (
	"net"
	"net/http"
	"strconv"

	"github.com/raftlookupd/raftlookupd/internal/channelcheck"
)

// openToAll has the routes that answer without TLS and without a token, whatever is required,
// because health checks often have neither. They show nothing of the registry.
var openToAll = map[string]bool{"/ping": true, "/livez": true, "/readyz": true}

// requireTLS redirects plain requests to the same address with HTTPS. The status is 308, because
// NSQ's programs and client libraries follow it with the method and the header that they had. They
// do not all follow nsqd's own 403 with https_port.
func requireTLS(next http.Handler, channels *channelcheck.Check) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS != nil || openToAll[r.URL.Path] {
			next.ServeHTTP(w, r)
			return
		}
		if r.URL.Path == channelsPath {
			channels.Redirected(r.RemoteAddr)
		}
		port := 0
		if local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok {
			port = local.Port
		}
		host := r.Host
		if host == "" { // HTTP/1.0
			host = "localhost:" + strconv.Itoa(port)
		}
		w.Header().Set("Location", "https://"+host+r.URL.RequestURI())
		a := answer{
			code: http.StatusPermanentRedirect,
			form: formJSON,
			body: encodeKnown(struct {
				Message string `json:"message"`
				Port    int    `json:"https_port"`
			}{"TLS_REQUIRED", port}),
			text: "TLS_REQUIRED",
		}
		a.forClient(r).write(w)
	})
}

// reportPlain calls report for each request that requireTLS would redirect, and then serves it.
func reportPlain(next http.Handler, report func(*http.Request)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && !openToAll[r.URL.Path] {
			report(r)
		}
		next.ServeHTTP(w, r)
	})
}
