package ctl

import (
	"io"
	"net/http"
	"strconv"
)

// cutAfter sends the first n bytes of body and closes the connection.
func cutAfter(body string, n int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		_, _ = io.WriteString(w, body[:n])
	}
}

// stallAfter sends the first n bytes of body and hangs.
func stallAfter(body string, n int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, body[:n])
		_ = http.NewResponseController(w).Flush()
		hang(w, r)
	}
}
