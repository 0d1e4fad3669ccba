package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

const patience = time.Minute

// cluster runs a release's replicas on loopback.
type cluster struct {
	tag      string
	program  string
	dir      string
	replicas []*replica
	// nsqds keeps the garbage collector from closing the connections.
	nsqds []*nsqdconn.Conn
}

type replica struct {
	name, dataPath    string
	tcp, http, gossip string
	flags             []string
	// process is nil while the replica is stopped.
	process *exec.Cmd
	log     bytes.Buffer
}

func newCluster(tag, program, dir string, size int) *cluster {
	c := &cluster{tag: tag, program: program, dir: dir}
	var join []string
	for i := range size {
		name := fmt.Sprint("r", i+1)
		r := &replica{
			name:     name,
			dataPath: filepath.Join(dir, name),
			tcp:      ports.Free(),
			http:     ports.Free(),
			gossip:   ports.Free(),
		}
		r.flags = []string{"-name=" + name, "-data-path=" + r.dataPath, "-broadcast-address=127.0.0.1",
			"-tcp-address=" + r.tcp, "-http-address=" + r.http, "-gossip-address=" + r.gossip,
			"-cluster-address=" + ports.Free(), fmt.Sprint("-bootstrap-expect=", size)}
		if c.isAtLeast(1, 5) {
			// A repair would call whatever listens at the played nsqds' port on this machine.
			r.flags = append(r.flags, "-create-missing-channels=false")
		}
		c.replicas = append(c.replicas, r)
		join = append(join, r.gossip)
	}
	if size > 1 {
		for _, r := range c.replicas {
			r.flags = append(r.flags, "-join="+strings.Join(join, ","))
		}
	}
	return c
}

// isAtLeast reports whether the release is the given one or a later one.
func (c *cluster) isAtLeast(major, minor int) bool {
	number := make([]int, 2)
	_, err := fmt.Sscanf(c.tag, "v%d.%d", &number[0], &number[1])
	return err == nil && slices.Compare(number, []int{major, minor}) >= 0
}

func command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Env = subprocess.Environ()
	return cmd
}

func run(program string, args ...string) error {
	if out, err := command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %q: %w: %s", filepath.Base(program), args, err, out)
	}
	return nil
}

func (c *cluster) lookupctl(args ...string) error {
	return run(filepath.Join(filepath.Dir(c.program), "lookupctl"),
		append([]string{"--addr", "http://" + c.replicas[0].http}, args...)...)
}

// start starts the given replicas, and waits until they have a leader.
func (c *cluster) start(replicas []*replica, flags ...string) error {
	for _, r := range replicas {
		cmd := command(c.program, slices.Concat(r.flags, flags)...)
		cmd.Stderr = &r.log
		if err := cmd.Start(); err != nil {
			return err
		}
		r.process = cmd
	}
	return await(func() (err error) {
		for _, r := range replicas {
			err = errors.Join(err, r.request(http.MethodGet, "/topics?consistency=linearizable", new(any)))
		}
		return err
	})
}

// stop stops all running replicas at once.
func (c *cluster) stop(signal os.Signal) error { return stop(c.replicas, signal) }

func stop(replicas []*replica, signal os.Signal) (err error) {
	running := slices.DeleteFunc(slices.Clone(replicas), func(r *replica) bool { return r.process == nil })
	for _, r := range running {
		err = errors.Join(err, r.process.Process.Signal(signal))
	}
	for _, r := range running {
		if failure := r.process.Wait(); signal != os.Kill {
			err = errors.Join(err, failure)
		}
		r.process = nil
	}
	return err
}

// logs must be called only while all replicas are stopped.
func (c *cluster) logs() string {
	var all strings.Builder
	for _, r := range c.replicas {
		fmt.Fprintf(&all, "== %s\n%s", r.name, &r.log)
	}
	return all.String()
}

// request decodes the response into a value, unless that is nil.
func (r *replica) request(method, target string, into any) error {
	request, err := http.NewRequest(method, "http://"+r.http+target, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := (&http.Client{Timeout: patience}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s at %s: %s: %s", method, target, r.name, response.Status, body)
	case into == nil:
		return nil
	}
	return json.Unmarshal(body, into)
}

func (r *replica) post(targets ...string) error {
	for _, target := range targets {
		if err := await(func() error { return r.request(http.MethodPost, target, nil) }); err != nil {
			return err
		}
	}
	return nil
}

func await(check func() error) error {
	_, err := fleet.Until(context.Background(), patience, check)
	return err
}
