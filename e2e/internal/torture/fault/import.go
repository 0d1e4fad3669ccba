package fault

import (
	"context"
	"math/rand/v2"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// importTopics runs `lookupctl import` from an nsqlookupd. It tries each replica in turn, because
// faulty ones reject the request.
func importTopics(s *Scene, r *rand.Rand) Fault {
	first := r.IntN(len(s.Replicas))
	return Fault{
		What:     "import from an nsqlookupd",
		Replicas: []string{"import"},
		Length:   1,
		Begin: func(ctx context.Context) (func() error, error) {
			s.importing.Lock()
			defer s.importing.Unlock()
			if s.stock == nil {
				var err error
				if s.stock, err = s.Stock("stock"); err != nil {
					return nil, err
				}
			}
			err := s.atAny(ctx, first, func(r *fleet.Replica) error {
				// Start the nsqlookupd afresh each time, so that it has only the topics that this
				// import records.
				if err := s.stock.Start(); err != nil {
					return err
				}
				defer s.stock.Process.Kill()
				if err := s.stockResponds(ctx); err != nil {
					return err
				}
				return s.Import(ctx, r, s.stock)
			})
			return func() error { return nil }, err
		},
	}
}

func (s *Scene) stockResponds(ctx context.Context) error {
	_, err := fleet.Until(ctx, changeTimeout, func() error {
		_, err := s.stock.Get(ctx, "/ping")
		return err
	})
	return err
}
