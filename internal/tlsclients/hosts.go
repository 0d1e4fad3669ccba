package tlsclients

import (
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// maxHosts is the maximum number of hosts in a report. They are kept apart from the clients, so that a
// crowd of direct clients cannot hide a load balancer.
const maxHosts = 10

// hostAndPort matches a DNS name or an IP address, with an optional port.
var hostAndPort = regexp.MustCompile(`^([\w.-]{1,254}|\[[[:xdigit:]:.]{2,45}\])(:\d{1,5})?$`)

type plainHost struct {
	host string
	last time.Time
}

// RecordRedirect records the address to which a request was redirected, if its client is known to follow.
// Any other client may be one that never tries HTTPS there, such as a port scanner.
func (t *Tracker) RecordRedirect(r *http.Request) {
	if followsRedirect(r.UserAgent()) && !isExempt(r) {
		t.recordHost(r)
	}
}

// recordHost records the address to which a plain HTTP request was sent.
func (t *Tracker) recordHost(r *http.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.IndexFunc(t.hosts, func(h plainHost) bool { return h.host == r.Host }); i >= 0 {
		t.hosts = slices.Delete(t.hosts, i, i+1)
	} else if !hostAndPort.MatchString(r.Host) {
		return
	}
	t.hosts = slices.Insert(t.hosts[:min(len(t.hosts), maxHosts-1)], 0, plainHost{r.Host, time.Now()})
}

// Hosts returns the addresses of the most recent plain HTTP requests.
func (t *Tracker) Hosts() (hosts []api.PlainHost) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range t.hosts {
		if ago := time.Since(h.last); ago <= PlainRetention {
			hosts = append(hosts, api.PlainHost{Host: h.host, AgoMS: ago.Milliseconds()})
		}
	}
	return hosts
}
