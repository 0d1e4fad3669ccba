package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/raftlookupd/raftlookupd/simulation/storeddata"
)

// finish records what the running replicas hold, and stops them.
func (c *cluster) finish(signal os.Signal) error {
	var content storeddata.Content
	if err := await(func() (err error) { content, err = c.read(); return err }); err != nil {
		return err
	}
	text, err := json.MarshalIndent(content, "", "\t")
	return errors.Join(err, c.stop(signal), os.WriteFile(filepath.Join(c.dir, storeddata.ContentFile), text, 0o644))
}

// read fails unless all replicas are voters, agree, and apply nothing meanwhile.
func (c *cluster) read() (content storeddata.Content, err error) {
	first := c.replicas[0]
	var listing struct{ Topics []string }
	if err := errors.Join(first.request(http.MethodGet, "/cluster/fingerprint", &content.Registry),
		first.request(http.MethodGet, "/topics", &listing)); err != nil {
		return content, err
	}
	targets := []string{"/topics", "/nodes"}
	for _, topic := range listing.Topics {
		targets = append(targets, "/lookup?topic="+url.QueryEscape(topic))
	}
	if c.isAtLeast(0, 2) {
		targets = append(targets, "/publishers", "/cluster/history")
		var keyring struct{ Keys []storeddata.Key }
		var nsqds struct{ Drained any }
		if err := errors.Join(first.request(http.MethodGet, "/cluster/keyring", &keyring),
			first.request(http.MethodGet, "/cluster/nsqds", &nsqds)); err != nil {
			return content, err
		}
		content.Keys = keyring.Keys
		content.Drained = nsqds.Drained
	}
	if c.isAtLeast(1, 5) {
		const target = "/cluster/pauses?topic=orders"
		var listed struct{ Pauses []any }
		if err := first.request(http.MethodGet, target, &listed); len(listed.Pauses) == 0 {
			return content, errors.Join(err, errors.New("the pause is not listed yet"))
		}
		targets = append(targets, target)
	}
	content.Responses = make(map[string]any)
	for _, target := range targets {
		var response any
		if err := first.request(http.MethodGet, target, &response); err != nil {
			return content, err
		}
		content.Responses[target] = response
	}
	for _, r := range c.replicas {
		var status struct {
			storeddata.Replica
			Role     string
			Registry storeddata.Registry
		}
		if err := r.request(http.MethodGet, "/cluster/status", &status); err != nil {
			return content, err
		}
		if status.Registry != content.Registry || !slices.Contains([]string{"leader", "voter"}, status.Role) {
			return content, fmt.Errorf("%s has not settled: %+v", r.name, status)
		}
		content.Replicas = append(content.Replicas, status.Replica)
	}
	return content, nil
}
