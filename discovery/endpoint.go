package discovery

import (
	"context"
	"io"
	"sync"
)

// endpoint is one of the configured addresses.
type endpoint struct {
	// base is the URL that requests are sent to.
	base string
	// candidates is zero if the address has only one meaning.
	candidates candidates
}

// candidates holds the two URLs that an address can mean.
//
// Without a port, the preferred one has port 4161, where a replica listens, and the fallback has port
// 80 or 443, where a load balancer often does.
//
// If the address ends in /lookup, the preferred one takes that for a proxy's prefix, and the fallback
// takes it for the route, as go-nsq does.
type candidates struct {
	preferred, fallback string
	// sameServer is set if the URLs differ only in their paths, so that a response alone proves nothing.
	sameServer bool
}

// pingResult is the outcome of a request for /ping.
type pingResult struct {
	base      string
	responded bool
	isLookupd bool
}

// chooseBase sets e.base for an address with two meanings. The preferred URL has a head start, and is
// final once it has responded. The fallback is used only until then, because it may belong to another
// program on a machine whose replica is down. serves reports whether the caller's own request succeeds
// at a URL.
func (s *source) chooseBase(ctx context.Context, e *endpoint, serves func(ctx context.Context, base string) bool) {
	preferred, fallback, sameServer := e.candidates.preferred, e.candidates.fallback, e.candidates.sameServer
	if preferred == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	var pings sync.WaitGroup
	defer pings.Wait()
	defer cancel()
	results := make(chan pingResult, 2)
	headStart, endHeadStart := context.WithTimeout(ctx, attemptDelay)
	defer endHeadStart()
	pings.Go(func() {
		r := s.ping(ctx, preferred)
		if sameServer && r.responded && !r.isLookupd { // A proxy may not forward /ping, or may want the token.
			r.isLookupd = serves(ctx, preferred)
		}
		results <- r
	})
	pings.Go(func() {
		<-headStart.Done()
		if ctx.Err() != nil {
			results <- pingResult{base: fallback}
			return
		}
		results <- s.ping(ctx, fallback)
	})

	e.base = preferred
	for range 2 {
		switch r := <-results; {
		case !r.responded, r.base == preferred && sameServer && !r.isLookupd:
			endHeadStart()
		case r.base == preferred:
			*e = endpoint{base: preferred}
			return
		case r.isLookupd:
			e.base = fallback
			return
		default:
			e.base = fallback // A load balancer need not forward /ping.
		}
	}
}

func (s *source) servesLookups(ctx context.Context, base string) bool {
	_, err := s.lookup(ctx, s.client, base, withoutStream, requestTimeout)
	return err == nil
}

func (p *Publishers) servesLists(ctx context.Context, base string) bool {
	_, err := p.fetch(ctx, base+"/publishers", "", "publishers", requestTimeout)
	return err == nil
}

// ping requests /ping, without the token.
func (s *source) ping(ctx context.Context, base string) pingResult {
	req, err := s.newRequest(ctx, s.client, base+"/ping")
	if err != nil {
		return pingResult{base: base}
	}
	resp, err := do(s.client, req)
	if err != nil {
		return pingResult{base: base}
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 16)) // A partial body is simply not "OK".
	return pingResult{base: base, responded: true, isLookupd: string(body) == "OK"}
}
