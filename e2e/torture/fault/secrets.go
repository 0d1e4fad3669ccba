package fault

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
)

// requestsEnd is more than the longest request with the previous token.
const requestsEnd = 7 * time.Second

// replaceSecrets replaces certificates, keys and tokens as docs/rotation.md describes, while other faults are active.
// Or it breaks a file of a replica. Neither excuses a violation, because clients must notice nothing. Or it lets a
// certificate expire.
func replaceSecrets(s *Scene, r *rand.Rand) Fault {
	o := officer{s, r.IntN(2) == 0}
	first := r.IntN(len(s.Replicas))
	f := Fault{Replicas: []string{"officer"}, Length: 1}
	var replace func(context.Context) error
	switch r.IntN(5) {
	case 0:
		f.What, replace = "replace the CA and all certificates", o.replaceCA
	case 1:
		f.What, replace = "replace the token of all clients", o.replaceToken
	case 2:
		f.What, replace = "replace the keys that replicas share", func(ctx context.Context) error {
			return o.replaceKeys(ctx, first)
		}
	case 3:
		return o.spoil(s.Replicas[first], r)
	default:
		return o.expire(s.Replicas[first])
	}
	f.Begin = func(context.Context) (func() error, error) {
		return func() error { return replace(context.Background()) }, nil
	}
	return f
}

// officer changes the files of replicas. The replicas notice that within five seconds, or get SIGHUP.
type officer struct {
	*Scene
	tells bool
}

// step changes the papers, and waits until every running replica uses them. Other faults end meanwhile.
func (o officer) step(ctx context.Context, change func(*fleet.Credentials)) error {
	if err := o.Security.Reissue(change); err != nil {
		return err
	}
	if o.tells {
		o.Security.Reload(ctx)
	}
	_, err := fleet.Until(ctx, o.Longest+changePatience, func() error { return o.Security.InForce(ctx) })
	return err
}

// replaceCA gives the replicas both CAs, then certificates of the new one, and then only the new one.
func (o officer) replaceCA(ctx context.Context) error {
	next := 1 - o.Security.Credentials().Signer
	for _, change := range []func(*fleet.Credentials){
		func(p *fleet.Credentials) { p.Trusted = []int{0, 1} },
		func(p *fleet.Credentials) { p.Signer = next },
		func(p *fleet.Credentials) { p.Trusted = []int{next} },
	} {
		if err := o.step(ctx, change); err != nil {
			return err
		}
	}
	return nil
}

// replaceKeys runs `lookupctl keyring rotate`. That waits for each replica, also for one that has ended.
func (o officer) replaceKeys(ctx context.Context, first int) error {
	return o.atAny(ctx, first, func(r *fleet.Replica) error {
		r.KeepKeys()
		_, err := r.Lookupctl(ctx, "keyring", "rotate", "--timeout", "10s")
		if err != nil {
			err = errors.Join(err, o.Revive())
		}
		return err
	})
}

// replaceToken makes the replicas accept both tokens until the clients use the new one.
func (o officer) replaceToken(ctx context.Context) error {
	token := fleet.NewToken()
	err := o.step(ctx, func(p *fleet.Credentials) { p.Tokens = append(p.Tokens[:1:1], token) })
	if err == nil {
		err = errors.Join(o.Security.Use(token), fleet.Hold(ctx, requestsEnd))
	}
	if err == nil {
		err = o.step(ctx, func(p *fleet.Credentials) { p.Tokens = []string{token} })
	}
	return err
}

// spoil breaks a file of a running replica. The replica has to log that, and to go on with the previous content.
func (o officer) spoil(victim *fleet.Replica, r *rand.Rand) Fault {
	files := fleet.SecretFiles()
	file := files[r.IntN(len(files))]
	return Fault{
		What:     fmt.Sprintf("break %s of %s", file, victim.Name()),
		Replicas: []string{"officer"},
		Begin: func(ctx context.Context) (func() error, error) {
			end := func() error { return o.step(context.Background(), func(*fleet.Credentials) {}) }
			p := victim.Process
			complaints := func() int { return strings.Count(p.Tail(math.MaxInt), "cannot reload") }
			before := complaints()
			if err := o.Security.Corrupt(victim, file); err != nil {
				return end, err
			}
			if o.tells {
				o.Security.Reload(ctx)
			}
			_, err := fleet.Until(ctx, o.Longest+changePatience, func() error {
				if p.HasExited() || complaints() > before { // a restart gives it valid files
					return nil
				}
				return fmt.Errorf("%s does not say that %s is broken", victim.Name(), file)
			})
			return end, err
		},
	}
}

// expire restarts a replica whose certificate for the others has expired. They refuse it until it gets another one.
func (o officer) expire(victim *fleet.Replica) Fault {
	certify := func(expired string) func(*fleet.Credentials) {
		return func(p *fleet.Credentials) { p.Expired = expired }
	}
	return Fault{
		What:     "start " + victim.Name() + " with an expired certificate",
		Replicas: []string{victim.Name()},
		Begin: func(context.Context) (func() error, error) {
			o.kill(victim)
			end := func() error { return o.step(context.Background(), certify("")) }
			return end, errors.Join(o.Security.Reissue(certify(victim.Name())),
				start(o.Scene, []*fleet.Replica{victim}))
		},
	}
}
