package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// If constantCommand is the first command-line argument, this program acts as a server that sends a
// constant response. That server gets its own process, as nsqlookupd and raftlookupd do.
const constantCommand = "serve-constant-answer"

// The constant server has two paths. Responses on bodyPath carry only the headers that nsqlookupd's
// clients need. Responses on wholePath carry all the headers that raftlookupd sends.
const (
	bodyPath  = "/body"
	wholePath = "/whole"
)

// captured is one of raftlookupd's HTTP responses, as it is stored in a file.
type captured struct {
	Header http.Header
	Body   []byte
}

// startConstant requests path from the lookupd once, and starts a server that keeps repeating that
// response.
func (b *bench) startConstant(ctx context.Context, l *lookupd, path string) (*system, error) {
	s, err := b.newSystem("constant")
	if err != nil {
		return nil, err
	}
	file := filepath.Join(s.dir, "answer")
	if err := capture(ctx, l, path, file); err != nil {
		return nil, err
	}
	bin, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find own program: %w", err)
	}
	at, err := subprocess.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	s.who = constant
	s.servers = []*lookupd{{
		name:  "constant",
		bin:   bin,
		dir:   s.dir,
		http:  at[0],
		ready: bodyPath,
		args:  []string{constantCommand, at[0], file},
	}}
	return s, s.start(ctx)
}

// capture requests path and writes the response to file.
func capture(ctx context.Context, l *lookupd, path, file string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+l.http+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("capture a response: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("capture %s: %s", path, resp.Status)
	}
	a := captured{Header: resp.Header}
	if a.Body, err = io.ReadAll(resp.Body); err != nil {
		return fmt.Errorf("capture %s: %w", path, err)
	}
	text, err := json.Marshal(a)
	if err != nil {
		return fmt.Errorf("capture %s: %w", path, err)
	}
	return os.WriteFile(file, text, 0o600)
}

func readCaptured(file string) (captured, error) {
	var a captured
	text, err := os.ReadFile(file)
	if err != nil {
		return a, fmt.Errorf("read the constant response: %w", err)
	}
	if err := json.Unmarshal(text, &a); err != nil {
		return a, fmt.Errorf("decode the constant response: %w", err)
	}
	return a, nil
}

// headerNames returns the names of the headers that net/http does not set by itself.
func (a captured) headerNames() []string {
	var names []string
	for name := range a.Header {
		if name != "Date" && name != "Content-Length" {
			names = append(names, name)
		}
	}
	return names
}

// serveConstant serves the response stored in file until ctx is canceled.
func serveConstant(ctx context.Context, address, file string) error {
	a, err := readCaptured(file)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	for path, names := range map[string][]string{
		bodyPath:  {"Content-Type", "X-Nsq-Content-Type"},
		wholePath: a.headerNames(),
	} {
		header := map[string][]string{}
		for _, name := range names {
			header[name] = a.Header[name]
		}
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			h := w.Header()
			for name, value := range header {
				h[name] = value
			}
			// Write fails only if the client has disconnected.
			_, _ = w.Write(a.Body)
		})
	}
	server := &http.Server{Addr: address, Handler: mux}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve a constant response: %w", err)
	}
	return nil
}
