package nsqds

import (
	"context"
	"errors"
	"slices"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// Deletion is the plan to delete channels of a topic on the nsqds, or the topic itself if Channels is empty.
type Deletion struct {
	Topic    string
	Channels []string
	// Sites holds the nsqds that have one of the names, or may have.
	Sites []Site
}

// Site is what one nsqd has of the names in a Deletion.
type Site struct {
	Nsqd Nsqd
	// IsListed is set if the registry lists the nsqd with the topic.
	IsListed bool
	// isOptional is set if the nsqd need not respond, because it should have none of the names.
	isOptional bool
	Queues     []Queue
	// LosesLastChannel is set if the topic would stay there without any channel.
	LosesLastChannel bool
	// OtherLookupds holds the lookupds that the nsqd registers with besides this cluster, as it does in a trial.
	OtherLookupds []string
	// Err is the reason why the nsqd could not be asked, or why it may have more than Queues.
	Err error
}

// Queue is a topic or channel on one nsqd.
type Queue struct {
	api.RegistryName
	// Messages counts what is queued, in flight or deferred. For a topic, it includes each channel's copies.
	Messages int64
	// HasUncounted is set if the nsqd has lost count in a crash, so that Messages is only a lower bound.
	HasUncounted bool
	Consumers    int
}

// ErrSubscribed reports a consumer that the plan did not have.
var ErrSubscribed = errors.New("a consumer has just subscribed")

// PlanDeletion asks every registered nsqd what it has of the names, and changes nothing. The registry cannot tell,
// because an earlier deletion has removed the registrations.
func (f *Fleet) PlanDeletion(ctx context.Context, topic string, channels []string) (Deletion, error) {
	directory, err := f.ReadDirectory(ctx)
	if err != nil {
		return Deletion{}, err
	}
	d := Deletion{Topic: topic, Channels: channels}
	// While the topic is listed on some nsqds, the others have it only if its own deletion is unfinished.
	isTopicListed := len(channels) > 0 && len(WithTopic(directory.Listed, topic)) > 0
	for _, n := range directory.Listed {
		isListed := len(WithTopic([]Nsqd{n}, topic)) > 0
		d.Sites = append(d.Sites, Site{Nsqd: n, IsListed: isListed, isOptional: isTopicListed && !isListed})
	}
	for _, n := range directory.silent {
		d.Sites = append(d.Sites, Site{Nsqd: n})
	}
	d.Sites = f.eachSite(ctx, "asking nsqds", d.Sites, func(s *Site) {
		topic, err := f.topicOn(ctx, d, s.Nsqd)
		if s.Queues, s.Err = d.queuesIn(topic), err; len(s.Queues) > 0 {
			s.LosesLastChannel = len(channels) > 0 && len(s.Queues) == len(topic.Channels)
			s.Err = f.retry(ctx, func() (err error) {
				s.OtherLookupds, err = f.otherLookupds(ctx, s.Nsqd)
				return err
			})
		}
	})
	d.Sites = slices.DeleteFunc(d.Sites, func(s Site) bool { return s.isOptional && s.Err != nil && s.Queues == nil })
	return d, ctx.Err()
}

// Delete carries out a plan, and returns what it has deleted on each nsqd. It leaves an nsqd alone if the plan could
// not ask it, or if a consumer has subscribed there and evicts is not set.
func (f *Fleet) Delete(ctx context.Context, d Deletion, evicts bool) []Site {
	return f.eachSite(ctx, "deleting on nsqds", d.Sites, func(s *Site) {
		planned := s.Queues
		if s.Queues = nil; s.Err != nil || len(planned) == 0 {
			return
		}
		// The registry's change has taken time, in which the address may have passed to another nsqd.
		var current *nsqdapi.Topic
		current, s.Err = f.topicOn(ctx, d, s.Nsqd)
		for _, q := range d.queuesIn(current) {
			if !slices.ContainsFunc(planned, func(p Queue) bool { return p.RegistryName == q.RegistryName }) {
				continue
			}
			if q.Consumers > 0 && !evicts {
				s.Err = ErrSubscribed
				return
			}
			switch err := f.retry(ctx, func() error {
				return f.API.Delete(ctx, s.Nsqd.HTTPAddress(), q.Topic, q.Channel)
			}); {
			case err == nil:
				s.Queues = append(s.Queues, q)
			case !nsqdapi.IsGone(err):
				s.Err = err
				return
			}
		}
	})
}

// Leftovers returns the sites on which Delete has failed, and those that have one of the names now. A client or a
// repair may have created it since the plan was made.
func (f *Fleet) Leftovers(ctx context.Context, d Deletion, deleted []Site) []Site {
	sites := f.eachSite(ctx, "checking nsqds", deleted, func(s *Site) {
		if s.Queues = nil; s.Err == nil {
			topic, err := f.topicOn(ctx, d, s.Nsqd)
			s.Queues, s.Err = d.queuesIn(topic), err
		}
	})
	return slices.DeleteFunc(sites, func(s Site) bool { return s.Err == nil && len(s.Queues) == 0 })
}

// eachSite returns copies of the sites that do has changed, several at a time.
func (f *Fleet) eachSite(ctx context.Context, stage string, sites []Site, do func(*Site)) []Site {
	sites = slices.Clone(sites)
	var all []*Site
	for i := range sites {
		all = append(all, &sites[i])
	}
	_ = client.ForEach(ctx, f.Out, stage, all, func(_ context.Context, s *Site) error {
		do(s)
		return nil // A failure must not cancel the other nsqds.
	})
	return sites
}

// topicOn checks who is at the nsqd's address, and returns the topic there, or nil if it has none.
func (f *Fleet) topicOn(ctx context.Context, d Deletion, n Nsqd) (*nsqdapi.Topic, error) {
	var topic nsqdapi.Topic
	var exists bool
	if err := f.retry(ctx, func() (err error) {
		if err = f.checkIdentity(ctx, n); err == nil {
			topic, exists, err = f.API.Topic(ctx, n.HTTPAddress(), d.Topic)
		}
		return err
	}); err != nil || !exists {
		return nil, err
	}
	return &topic, nil
}

// queuesIn returns what an nsqd's topic, which may be nil, has of the names.
func (d Deletion) queuesIn(topic *nsqdapi.Topic) (queues []Queue) {
	if topic == nil {
		return nil
	}
	whole := Queue{Topic: d.Topic, Messages: topic.Messages(), HasUncounted: topic.HasUncounted()}
	for _, c := range topic.Channels {
		q := Queue{
			Topic:        d.Topic,
			Channel:      c.Name,
			Messages:     c.Messages() + c.InFlight + c.Deferred,
			HasUncounted: c.HasUncounted(),
			Consumers:    c.Consumers(),
		}
		if whole.Add(q); slices.Contains(d.Channels, c.Name) {
			queues = append(queues, q)
		}
	}
	if len(d.Channels) == 0 {
		return []Queue{whole}
	}
	return queues
}

// Add adds the counts of another queue.
func (q *Queue) Add(other Queue) {
	q.Messages, q.Consumers = q.Messages+other.Messages, q.Consumers+other.Consumers
	q.HasUncounted = q.HasUncounted || other.HasUncounted
}

// otherLookupds returns those of an nsqd's lookupd addresses that do not lead to this cluster. If none is known to
// lead here, the nsqd resolves names differently than this machine, so it returns none.
func (f *Fleet) otherLookupds(ctx context.Context, n Nsqd) ([]string, error) {
	addresses, err := f.API.Lookupds(ctx, n.HTTPAddress())
	if isRejection(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	cluster, err := f.clusterInfo(ctx)
	if err != nil {
		return nil, err
	}
	if others := f.foreignTo(ctx, cluster, n, addresses); len(others) < len(addresses) {
		return others, nil
	}
	return nil, nil
}
