package bench

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

// notScraped labels the baseline figures, measured while nothing reads /metrics.
const notScraped = "not scraped"

// scraped measures how much a registration storm slows down when every replica's /metrics is
// scraped once a second.
func (b *bench) scraped(ctx context.Context) error {
	with, without := figure{who: raftlookupd}, figure{who: notScraped}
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
			", spread over 3 replicas, each scraped once a second",
		unit:   perSecond,
		theirs: without,
		ours:   with,
		aim:    "at least 0.98x",
		limits: fmt.Sprintf("%d scrapes", scrapes),
	})
	return nil
}

// scrapedStorm runs a storm while scraping, and returns the number of scrapes.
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

// scrape reads /metrics from all servers once a second until ctx is canceled or a request fails. It
// returns the number of successful requests.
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
