package ctl

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
)

func (p *program) keyringCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keyring",
		Short: "Inspect and rotate the cluster's shared keys",
		Long: `keyring manages the two keys that the replicas of a cluster share. One
authenticates replicas to each other. The other encrypts gossip when
-cluster-tls is on. The replicas generate and distribute the keys themselves;
lookupctl sees only their fingerprints.

'keyring rotate' replaces both keys. The install, use and remove commands
perform the same steps one at a time, for the gossip key only.`,
		Example: `  lookupctl keyring status
  lookupctl keyring rotate`,
	}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "status",
			Short: "Show the keys and which replicas lack them",
			Long: `status shows each key's fingerprint, how many replicas have installed it, and
how many are using it. A key that is installed but not in use is still accepted.`,
			Example: `  lookupctl keyring status
  lookupctl -o json keyring status | jq -e '.waiting == []'`,
			RunE: p.online(p.keyringRequest(http.MethodGet, "")),
		},
		&cobra.Command{
			Use:   "rotate",
			Short: "Rotate all keys and wait for completion",
			Long: `rotate replaces every key in three steps: all replicas install the new keys,
switch to them, and remove the old ones. Each step starts only when every
replica has confirmed the previous one, so no replica is locked out. A replica
that is down blocks the rotation until you start it or remove it from the
cluster.

The rotation continues if lookupctl is interrupted or the leader changes. Run
rotate again to wait for it to finish.`,
			Example: "  lookupctl keyring rotate   # after a leak, or once a year",
			RunE:    p.online(p.rotateKeys),
		},
		p.keyringChange("install", "Generate a gossip key and install it on every replica",
			"install generates a gossip key and distributes it to every replica. If gossip\n"+
				"had no key, it is encrypted from then on. Otherwise the new key is not used\n"+
				"until you run 'keyring use'."),
		p.keyringChange("use FINGERPRINT", "Switch gossip encryption to a key",
			"use makes every replica encrypt gossip with the key that has this fingerprint.\n"+
				"It fails if any replica has not installed the key."),
		p.keyringChange("remove FINGERPRINT", "Remove a gossip key",
			"remove deletes the key with this fingerprint from every replica. It fails if the\n"+
				"key is in use, or if any replica might still be using it."),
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
		RunE:    p.online(p.keyringRequest(http.MethodPost, action)),
	}
}

// keyringRequest returns an action that sends one request and shows the resulting keyring.
func (p *program) keyringRequest(method, change string) action {
	return func(ctx context.Context, args []string) error {
		k, err := p.client.Keyring(ctx, method, "action", change, "key", strings.Join(args, ""))
		if err != nil {
			return err
		}
		return p.showKeyring(k)
	}
}

func (p *program) rotateKeys(ctx context.Context, _ []string) error {
	ctx, cancel := context.WithTimeout(ctx, p.flags.longTimeout)
	defer cancel()
	k, err := p.client.Keyring(ctx, http.MethodPost, "action", "rotate")
	if err != nil {
		return err
	}
	before, said := "", ""
	for k.Replacing || len(k.Waiting) > 0 {
		waits := waitingFor(k)
		// Short waits are normal at every step of a rotation. Print the list of lagging replicas
		// only if it is the same in two consecutive polls.
		if waits == before && waits != said && waits != "" {
			p.out.Note("waiting for %s", waits)
			said = waits
		}
		before = waits
		if !await.Sleep(ctx, p.pollEvery) {
			return fmt.Errorf(
				"key rotation did not finish within %s and continues in the background; see 'lookupctl keyring status'",
				p.flags.longTimeout)
		}
		// Ignore errors, because the leader may be changing.
		if next, err := p.client.Keyring(ctx, http.MethodGet); err == nil {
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
	return p.out.Show(k, func(pg *output.Page) {
		rows := [][]output.Cell{output.Head("PURPOSE", "FINGERPRINT", "INSTALLED", "USED")}
		encrypted := false
		for _, key := range k.Keys {
			encrypted = encrypted || key.Purpose == api.KeyOfGossip
			of := func(n int) string { return fmt.Sprintf("%d/%d", n, k.Replicas) }
			rows = append(rows, output.Cells(string(key.Purpose), key.Fingerprint, of(key.Installed), of(key.UsedBy)))
		}
		pg.Table(rows)
		if !encrypted {
			pg.Paragraph("The cluster manages no gossip key. Gossip is unencrypted unless -gossip-key-file is set.")
		}
		if k.Replacing {
			pg.Line("A key rotation is in progress.")
		}
		for _, m := range k.Waiting {
			pg.Line("Waiting for %s: %s", m.Name, m.Reason)
		}
	})
}
