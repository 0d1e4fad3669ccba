package parity

import (
	"context"
	"fmt"
	"net/url"
	"slices"
)

// listing is what one lookupd serves, in terms that are comparable between sites.
type listing struct {
	// listed holds the topics of running nsqds.
	listed []string
	// leftovers holds stopped nsqds, and topics and channels that were never declared.
	leftovers []string
}

func registration(nsqd int, topic string) string { return fmt.Sprintf("nsqd%d for %s", nsqd, topic) }

func (s *site) listing(ctx context.Context, lookupd int) (listing, error) {
	l := s.lookupds[lookupd]
	var result listing
	var nodes struct {
		Producers []struct {
			Address string `json:"broadcast_address"`
			Topics  []string
		}
	}
	if err := get(ctx, l, "/nodes", &nodes); err != nil {
		return result, err
	}
	for _, p := range nodes.Producers {
		i := slices.IndexFunc(s.nsqds, func(n *nsqd) bool { return n.IP == p.Address })
		if i < 0 || !running(s.nsqds[i].Process) {
			result.leftovers = append(result.leftovers, fmt.Sprint("stopped nsqd", i))
			continue
		}
		for _, topic := range p.Topics {
			result.listed = append(result.listed, registration(i, topic))
		}
	}

	var all struct{ Topics []string }
	if err := get(ctx, l, "/topics", &all); err != nil {
		return result, err
	}
	for _, topic := range all.Topics {
		if !slices.Contains(s.topics, topic) {
			result.leftovers = append(result.leftovers, "topic "+topic)
		}
		var lookup struct{ Channels []string }
		if err := get(ctx, l, "/lookup?topic="+url.QueryEscape(topic), &lookup); err != nil {
			return result, err
		}
		for _, channel := range without(lookup.Channels, channels) {
			result.leftovers = append(result.leftovers, "channel "+topic+"/"+channel)
		}
	}
	return result, nil
}

// without returns the elements of a that are not in b.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}

// awaitRegistrations waits until every running lookupd lists every running nsqd with its topics.
func (s *site) awaitRegistrations(ctx context.Context) error {
	var want []string
	for i, n := range s.nsqds {
		for topic := range n.topics {
			if running(n.Process) {
				want = append(want, registration(i, topic))
			}
		}
	}
	return await(ctx, stepTimeout, func() error {
		for i, l := range s.lookupds {
			if !running(l.Process) {
				continue
			}
			got, err := s.listing(ctx, i)
			if err != nil {
				return err
			}
			if missing := without(want, got.listed); len(missing) > 0 {
				return fmt.Errorf("%s does not list %q", l.Name(), missing)
			}
		}
		return nil
	})
}
