package ctl

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

const keyringPath = "/cluster/keyring"

func (p *program) keyringCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keyring",
		Short: "See and replace the keys that replicas share",
		Long: `keyring shows and replaces the keys that all replicas of a cluster share. With one they prove to each
other that they are part of it. With the other they encrypt gossip, if they have -cluster-tls. The
replicas make the keys and pass them on by themselves. lookupctl sees only their fingerprints.

'keyring rotate' is all you need to replace them. The other commands do its steps for the keys of
gossip one by one.`,
		Example: `  lookupctl keyring status
  lookupctl keyring rotate`,
	}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "status",
			Short: "Show the keys, and which replicas lack them",
			Long: `status shows the fingerprint of each key, on how many replicas it is installed, and how many use it.
A key that is not used is still accepted.`,
			Example: `  lookupctl keyring status
  lookupctl -o json keyring status | jq -e '.waiting == []'`,
			RunE: p.online(func(ctx context.Context, _ []string) error {
				k, err := p.client.keyring(ctx, http.MethodGet)
				if err != nil {
					return err
				}
				return p.showKeyring(k)
			}),
		},
		&cobra.Command{
			Use:   "rotate",
			Short: "Replace all keys by new ones, and wait until it is done",
			Long: `rotate replaces every key by a new one: all replicas accept the new ones, then use them, and then
forget the old ones. Each step waits until every replica has confirmed the last one, so no replica is
locked out. A replica that is down delays it: start it, or remove it from the cluster.

If lookupctl is interrupted, or the leader changes, the replicas go on. Run rotate again to see the
end of it.`,
			Example: "  lookupctl keyring rotate   # after a leak, or once a year",
			RunE:    p.online(p.rotateKeys),
		},
		p.keyringChange("install", "Make a new key for gossip, which every replica accepts",
			"install makes a new key for gossip, and gives it to every replica. If gossip had no key, it is encrypted\nfrom then on. Otherwise the new key is used only after 'keyring use'."),
		p.keyringChange("use FINGERPRINT", "Encrypt gossip with this key",
			"use makes every replica encrypt gossip with the key that has this fingerprint. It refuses while a replica\nlacks the key."),
		p.keyringChange("remove FINGERPRINT", "Forget a key of gossip",
			"remove makes every replica forget the key with this fingerprint. It refuses to remove the key that is in\nuse, and while a replica may still use it."),
	)
	return cmd
}

// keyringChange returns the command for one manual step of a gossip key rotation.
func (p *program) keyringChange(use, short, long string) *cobra.Command {
	action, _, _ := strings.Cut(use, " ")
	example := "  lookupctl keyring " + strings.Replace(use, "FINGERPRINT", "5f0c9a1e", 1)
	return &cobra.Command{
		Use:     use,
		Short:   short,
		Long:    long,
		Example: example,
		RunE: p.online(func(ctx context.Context, args []string) error {
			k, err := p.client.keyring(ctx, http.MethodPost, "action", action, "key", strings.Join(args, ""))
			if err != nil {
				return err
			}
			return p.showKeyring(k)
		}),
	}
}

// keyring reads or changes the keyring. pairs holds the query parameters, as for params.
func (c *client) keyring(ctx context.Context, method string, pairs ...string) (api.Keyring, error) {
	var k api.Keyring
	err := c.do(ctx, method, keyringPath, params(pairs...), &k)
	return k, err
}

func (p *program) rotateKeys(ctx context.Context, _ []string) error {
	ctx, cancel := context.WithTimeout(ctx, p.flags.longTimeout)
	defer cancel()
	k, err := p.client.keyring(ctx, http.MethodPost, "action", "rotate")
	if err != nil {
		return err
	}
	before, said := "", ""
	for k.Replacing || len(k.Waiting) > 0 {
		waits := waitingFor(k)
		// Every step waits briefly, so report only a wait that lasts for two polls.
		if waits == before && waits != said && waits != "" {
			p.note("waiting for %s", waits)
			said = waits
		}
		before = waits
		if !await.Sleep(ctx, p.pollEvery) {
			return fmt.Errorf(
				"the keys are not replaced after %s: the replicas go on with it; see 'lookupctl keyring status'",
				p.flags.longTimeout)
		}
		// Ignore errors, because the leader may be changing.
		if next, err := p.client.keyring(ctx, http.MethodGet); err == nil {
			k = next
		}
	}
	return p.showKeyring(k)
}

// waitingFor lists the replicas that do not have the newest keys yet.
func waitingFor(k api.Keyring) string {
	var all []string
	for _, m := range k.Waiting {
		all = append(all, m.Name+": "+m.Reason)
	}
	return strings.Join(all, "; ")
}

func (p *program) showKeyring(k api.Keyring) error {
	return p.show(k, func(pg *page) {
		rows := [][]cell{head("KEY OF", "FINGERPRINT", "INSTALLED", "USED")}
		encrypted := false
		for _, key := range k.Keys {
			encrypted = encrypted || key.Purpose == api.KeyOfGossip
			of := func(n int) string { return fmt.Sprintf("%d/%d", n, k.Replicas) }
			rows = append(rows, cells(string(key.Purpose), key.Fingerprint, of(key.Installed), of(key.UsedBy)))
		}
		pg.table(rows)
		if !encrypted {
			pg.line("Gossip has no key of the cluster: it is plain, or encrypted by -gossip-key-file.")
		}
		if k.Replacing {
			pg.line("The keys are being replaced.")
		}
		for _, m := range k.Waiting {
			pg.line("Waiting for %s: %s", m.Name, m.Reason)
		}
	})
}
