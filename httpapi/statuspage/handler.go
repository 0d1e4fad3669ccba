package statuspage

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	_ "embed" // for go:embed
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

//go:embed page.html
var document string

//go:embed page.css
var style string

//go:embed page.js
var script string

// page is the whole document with its headers.
type page struct {
	plain, compressed []byte
	policy            string // Content-Security-Policy
	tag               string // ETag; weak, because the plain and the gzip encoding share it (RFC 9110, 8.8.1)
}

// Handler serves the page in response to a browser's GET /, and passes every other request to next.
// A browser is a client that accepts text/html.
func Handler(next http.Handler) http.Handler {
	p := built()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
		if !isRead || r.URL.Path != "/" || !strings.Contains(r.Header.Get("Accept"), "text/html") {
			next.ServeHTTP(w, r)
			return
		}
		p.serve(w, r)
	})
}

// built returns the page, which is the same for every server of the process.
var built = sync.OnceValue(build)

func build() page {
	html := strings.NewReplacer("{{style}}", style, "{{script}}", script).Replace(document)
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // The level is valid.
	_, _ = z.Write([]byte(html))                          // Writes to a buffer cannot fail.
	_ = z.Close()
	return page{
		plain:      []byte(html),
		compressed: b.Bytes(),
		policy: "default-src 'none'; connect-src 'self'; img-src data:; style-src " + hash(style) +
			"; script-src " + hash(script) +
			"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
		tag: `W/"` + hash(html)[len("'sha256-"):][:16] + `"`,
	}
}

// hash returns the source expression that allows inline content in a Content-Security-Policy.
func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

func (p *page) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", p.policy)
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Cache-Control", "no-cache") // The browser revalidates on every load.
	h.Set("Etag", p.tag)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Vary", "Accept, Accept-Encoding")
	h.Set("X-Content-Type-Options", "nosniff")
	if p.matches(strings.Join(r.Header["If-None-Match"], ",")) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	body := p.plain
	if acceptsGzip(strings.Join(r.Header["Accept-Encoding"], ",")) {
		h.Set("Content-Encoding", "gzip")
		body = p.compressed
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // An error means that the client has left. net/http omits the body for HEAD.
}

// matches evaluates If-None-Match with the weak comparison (RFC 9110, 13.1.2).
func (p *page) matches(header string) bool {
	return header == "*" || strings.Contains(header, strings.TrimPrefix(p.tag, "W/"))
}

// acceptsGzip reports whether Accept-Encoding lists gzip with a weight above 0 (RFC 9110, 12.5.3).
func acceptsGzip(header string) bool {
	for item := range strings.SplitSeq(strings.ToLower(header), ",") {
		coding, parameter, _ := strings.Cut(item, ";")
		if strings.TrimSpace(coding) == "gzip" {
			weight, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(parameter), "q="), 64)
			return err != nil || weight > 0
		}
	}
	return false
}
