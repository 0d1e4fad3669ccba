package fault

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
)

// requestsEnd is how long to wait for requests that still carry the previous token to finish.
const requestsEnd = 7 * time.Second

// replaceSecrets rotates the CA, the token or the shared keys as docs/rotation.md describes, or
// corrupts one of a replica's security files, while other faults are active. Clients must not be
// affected by any of these, so all invariants still apply. The one exception is a variant of the
// fault that gives a replica an expired certificate, which may disrupt that replica.
func replaceSecrets(s *Scene, r *rand.Rand) Fault {
	o := rotator{s, r.IntN(2) == 0}
	first := r.IntN(len(s.Replicas))
	f := Fault{Replicas: []string{"officer"}, Length: 1}
	var replace func(context.Context) error
	switch r.IntN(5) {
	case 0:
		f.What = "replace the CA and all certificates"
		replace = o.replaceCA
	case 1:
		f.What = "replace the token of all clients"
		replace = o.replaceToken
	case 2:
		f.What = "replace the keys that replicas share"
		replace = func(ctx context.Context) error {
			return o.replaceKeys(ctx, first)
		}
	case 3:
		return o.corruptFile(s.Replicas[first], r)
	default:
		return o.expire(s.Replicas[first])
	}
	f.Begin = func(context.Context) (func() error, error) {
		return func() error { return replace(context.Background()) }, nil
	}
	return f
}

// rotator changes the replicas' security files. If sendSIGHUP is true, the rotator then sends
// SIGHUP to the replicas. If not, they notice the change themselves within five seconds.
type rotator struct {
	*Scene
	sendSIGHUP bool
}

// step changes the credentials and waits until every running replica uses them. That wait may last
// until other faults have ended.
func (o rotator) step(ctx context.Context, change func(*fleet.Credentials)) error {
	if err := o.Security.Reissue(change); err != nil {
		return err
	}
	if o.sendSIGHUP {
		o.Security.Reload(ctx)
	}
	_, err := fleet.Until(ctx, o.Longest+changeTimeout, func() error { return o.Security.InForce(ctx) })
	return err
}

// replaceCA rotates the CA in three steps: the replicas trust both CAs, then present certificates
// from the new CA, and finally trust only the new CA.
func (o rotator) replaceCA(ctx context.Context) error {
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

// replaceKeys runs `lookupctl keyring rotate`. The command waits for every replica, so replaceKeys
// restarts any replica that has exited.
func (o rotator) replaceKeys(ctx context.Context, first int) error {
	return o.atAny(ctx, first, func(r *fleet.Replica) error {
		r.KeepKeys()
		_, err := r.Lookupctl(ctx, "keyring", "rotate", "--timeout", "10s")
		if err != nil {
			err = errors.Join(err, o.Revive())
		}
		return err
	})
}

// replaceToken makes the replicas accept both tokens until the clients have switched to the new
// one.
func (o rotator) replaceToken(ctx context.Context) error {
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

// corruptFile corrupts one of a running replica's security files. The replica must log that and
// keep using the previous content.
func (o rotator) corruptFile(victim *fleet.Replica, r *rand.Rand) Fault {
	files := fleet.SecretFiles()
	file := files[r.IntN(len(files))]
	return Fault{
		What:     fmt.Sprintf("corrupt %s of %s", file, victim.Name()),
		Replicas: []string{"officer"},
		Begin: func(ctx context.Context) (func() error, error) {
			end := func() error { return o.step(context.Background(), func(*fleet.Credentials) {}) }
			p := victim.Process
			complaints := func() int { return strings.Count(p.Tail(math.MaxInt), "cannot reload") }
			before := complaints()
			if err := o.Security.Corrupt(victim, file); err != nil {
				return end, err
			}
			if o.sendSIGHUP {
				o.Security.Reload(ctx)
			}
			_, err := fleet.Until(ctx, o.Longest+changeTimeout, func() error {
				// Stop waiting if the process has exited. A restart rewrites the files, so the
				// replica would never log the error.
				if p.HasExited() || complaints() > before {
					return nil
				}
				return fmt.Errorf("%s has not logged that %s is invalid", victim.Name(), file)
			})
			return end, err
		},
	}
}

// expire restarts a replica with an expired peer certificate. The other replicas reject the victim
// until it gets a new certificate.
func (o rotator) expire(victim *fleet.Replica) Fault {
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
