package ctl

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/auth"
)

func (p *program) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "token",
		Short: "Create authentication tokens and check auth files",
		Long: `token creates the tokens that clients use to authenticate to replicas that have
an -auth-file. The auth file stores only a hash of each token, so give the token
itself to the client.

Tokens protect only the registry, not the nsqds. Whoever can reach an nsqd, as
nsqadmin does, can still delete its topics, channels and messages there.`,
		Example: `  lookupctl token create ci --may read,write
  lookupctl token list auth.toml`,
	}
	cmd.AddCommand(p.tokenCreate(), p.tokenList())
	return cmd
}

// tokenAdvice follows a new token on stderr, so that it is seen even if stdout goes to a file. As a comment, it
// does no harm if it ends up in the auth file.
const tokenAdvice = `# The output has two parts, which go into different files:
#   - Its first line is the token. Give only that to the client, as in lookupctl's --token-file.
#   - The [[entry]] goes into the replicas' -auth-file, without the first line.
# Consumers without a token are locked out, unless the auth file also has this entry:
#   [[entry]]
#   name = "anonymous"
#   may = ["read"]`

func (p *program) tokenCreate() *cobra.Command {
	var may, topics []string
	var lasts time.Duration
	cmd := &cobra.Command{
		Use:   "create CLIENT",
		Short: "Create a token and its auth file entry",
		Long: `create prints two things, which go into different files. The first line is the
token, which is for the client, and is shown only once. The rest is the entry to
add to the auth file on every replica, which reloads it within five seconds.

Each permission stands alone:
  read    lookups, status and metrics
  write   changing topics and channels, and draining nsqds
  admin   backups, restores, membership changes and key rotation
  debug   /debug, which can slow a replica down

With an auth file, a client that matches no entry is rejected. Consumers without
a token need an entry named anonymous, with may = ["read"].

A replica of a cluster starts with an auth file only if its cluster ports are
protected too: by -cluster-tls=require, a gossip key, or a firewall that you
confirm with -cluster-firewalled.`,
		Example: `  lookupctl token create ci --may read,write
  lookupctl token create reports --may read --topics 'reports-*' --expires 720h
  umask 077; lookupctl token create ops --may read,write,admin >new   # then split it:
  head -n 1 new >ops.token && tail -n +2 new >>auth.toml && rm new`,
		RunE: p.offline(func(_ context.Context, args []string) error {
			if lasts < 0 {
				return usagef("--expires must not be negative")
			}
			token := "rl_" + strings.ToLower(rand.Text())
			sum := sha256.Sum256([]byte(token))
			e := auth.Entry{Name: args[0], TokenSHA256: hex.EncodeToString(sum[:]), May: may, Topics: topics}
			if err := e.Check(); err != nil {
				return usageError{err.Error()}
			}
			p.out.Warn(e.Warnings()...)
			entry := fmt.Sprintf("[[entry]]\nname = %q\ntoken_sha256 = %q\nmay = %s\n",
				e.Name, e.TokenSHA256, tomlList(e.May))
			if len(e.Topics) > 0 {
				entry += "topics = " + tomlList(e.Topics) + "\n"
			}
			if lasts > 0 {
				entry += "not_after = " + p.clock().Add(lasts).UTC().Format(time.RFC3339) + "\n"
			}
			defer p.out.WriteStderr(tokenAdvice)
			return p.out.Show(Token{token, entry}, func(pg *output.Page) {
				pg.Line("%s", token)
				pg.Line("")
				pg.WriteString(entry)
			})
		}),
	}
	cmd.Flags().StringSliceVar(&may, "may", []string{auth.Read},
		"comma-separated `permissions`: read, write, admin, debug")
	cmd.Flags().StringSliceVar(&topics, "topics", nil,
		"comma-separated `patterns` for the topics that the token can access")
	cmd.Flags().DurationVar(&lasts, "expires", 0, "`duration` after which the token expires; 0 means never")
	return cmd
}

func tomlList(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = fmt.Sprintf("%q", v)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

func (p *program) tokenList() *cobra.Command {
	return &cobra.Command{
		Use:   "list FILE",
		Short: "Validate an auth file and list its entries",
		Long: `list shows the entries of an auth file and their permissions. If the file is
invalid, it reports all of the errors.`,
		Example: "  lookupctl token list /etc/raftlookupd/auth.toml",
		RunE: p.offline(func(_ context.Context, args []string) error {
			file, err := auth.Open(args[0])
			if err != nil {
				return err
			}
			p.out.Warn(file.Warnings()...)
			all := []AuthEntry{}
			rows := [][]output.Cell{output.Head("NAME", "KIND", "PERMISSIONS", "TOPICS", "EXPIRES")}
			for _, e := range *file.Current() {
				expired := !e.NotAfter.IsZero() && p.clock().After(e.NotAfter.Time)
				all = append(all,
					AuthEntry{e.Name, e.Kind(), e.May, append([]string{}, e.Topics...), e.NotAfter.Time, expired})
				until, look := "-", output.Plain
				if !e.NotAfter.IsZero() {
					until = e.NotAfter.UTC().Format(time.DateTime)
				}
				if expired {
					until, look = until+" (expired)", output.Bad
				}
				topics := cmp.Or(strings.Join(e.Topics, " "), "all")
				row := output.Cells(e.Name, e.Kind(), strings.Join(e.May, " "), topics)
				rows = append(rows, append(row, look.Cell(until)))
			}
			return p.out.Show(Entries{all}, func(pg *output.Page) { pg.Table(rows) })
		}),
	}
}
