package bench

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// unwatched labels figures of raftlookupd without a monitoring system.
const unwatched = "not scraped"

// scraped measures what it costs to read /metrics of each replica every second.
func (b *bench) scraped(ctx context.Context) error {
	with, without := figure{who: raftlookupd}, figure{who: unwatched}
	scrapes := 0
	for range b.sizes.runs {
		if _, err := b.oneStorm(ctx, b.replicas(3), &without); err != nil {
			return err
		}
		n, err := b.scrapedStorm(ctx, &with)
		if err != nil {
			return err
		}
		scrapes += n
	}
	b.add(row{
		name: "storm, " + stormName(b.sizes.nsqds, b.sizes.topics) +
			", spread over 3 replicas, /metrics of each read every second",
		unit:   perSecond,
		theirs: without,
		ours:   with,
		aim:    "at least 0.98x",
		limits: fmt.Sprintf("%d answers of /metrics", scrapes),
	})
	return nil
}

// scrapedStorm measures a storm meanwhile, and returns how many times /metrics was read.
func (b *bench) scrapedStorm(ctx context.Context, to *figure) (scrapes int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var scraper sync.WaitGroup
	start := func(ctx context.Context) (*system, error) {
		s, err := b.raftlookupd(ctx, 3)
		if err == nil {
			scraper.Go(func() { scrapes = s.scrape(ctx) })
		}
		return s, err
	}
	_, err = b.oneStorm(ctx, start, to)
	cancel()
	scraper.Wait()
	return scrapes, err
}

// scrape reads /metrics of all servers every second until the context ends or a server is gone. It returns the number
// of answers.
func (s *system) scrape(ctx context.Context) (answers int) {
	for await.Sleep(ctx, time.Second) {
		for _, l := range s.servers {
			if _, err := l.request(ctx, http.MethodGet, "/metrics"); err != nil {
				return answers
			}
			answers++
		}
	}
	return answers
}
