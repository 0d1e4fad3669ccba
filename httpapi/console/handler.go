package console

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"
)

//go:embed assets
var assets embed.FS

// assetPrefix is the path under which the style sheet and the modules are served.
const assetPrefix = "/console/"

// policy is the Content-Security-Policy of every file.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; trusted-types 'none'"

// contentTypes is used instead of the mime package, whose results depend on the machine.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
}

// Handler serves the console's document at / and its other files under /console/, and passes every
// other request to the wrapped handler. Only a client that accepts text/html gets the document, so
// that API clients still get nsqlookupd's 404 for /.
func Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if f := fileFor(r); f != nil {
			f.serve(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// fileFor returns the file that a request asks for, or nil.
func fileFor(r *http.Request) *file {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		return nil
	}
	isDocument := r.URL.Path == "/" && strings.Contains(r.Header.Get("Accept"), "text/html")
	if !isDocument && !strings.HasPrefix(r.URL.Path, assetPrefix) {
		return nil
	}
	return files()[r.URL.Path]
}

// files returns the embedded files by URL path. They are compressed on first use, so that a replica
// whose console nobody opens spends no time or memory on compression.
var files = sync.OnceValue(func() map[string]*file {
	all := make(map[string]*file)
	names, _ := fs.Glob(assets, "assets/*") // The pattern is valid.
	for _, name := range names {
		content, _ := assets.ReadFile(name) // The directory contains only files.
		url := assetPrefix + path.Base(name)
		if path.Base(name) == "index.html" {
			url = "/"
		}
		all[url] = newFile(content, contentTypes[path.Ext(name)])
	}
	return all
})

// file is a static file in both of its encodings.
type file struct {
	contentType string
	plain       []byte
	compressed  []byte
	// tag is the file's ETag. The ETag is weak, because both encodings share it (RFC 9110, 8.8.1).
	tag string
}

func newFile(content []byte, contentType string) *file {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write(content) // Writes to a buffer cannot fail.
	_ = z.Close()
	sum := sha256.Sum256(content)
	return &file{
		contentType: contentType,
		plain:       content,
		compressed:  b.Bytes(),
		tag:         fmt.Sprintf(`W/"%x"`, sum[:8]),
	}
}

func (f *file) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("Content-Type", f.contentType)
	// Browsers revalidate on every load, so they notice upgrades.
	h.Set("Cache-Control", "no-cache")
	h.Set("Etag", f.tag)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Vary", "Accept, Accept-Encoding")
	h.Set("X-Content-Type-Options", "nosniff")
	if f.matches(strings.Join(r.Header["If-None-Match"], ",")) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	body := f.plain
	if acceptsGzip(strings.Join(r.Header["Accept-Encoding"], ",")) {
		h.Set("Content-Encoding", "gzip")
		body = f.compressed
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // An error means that the client has left. net/http omits the body for HEAD.
}

// matches evaluates If-None-Match with the weak comparison (RFC 9110, 13.1.2).
func (f *file) matches(header string) bool {
	return header == "*" || strings.Contains(header, strings.TrimPrefix(f.tag, "W/"))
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
