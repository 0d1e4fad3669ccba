package findings

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// minUnauthorized is the number of 401 responses, summed over all replicas, at which a client is
// reported.
const minUnauthorized = 3

// checkUnauthorized reports clients that keep getting 401.
func (c *checker) checkUnauthorized() {
	counts := make(map[string]int)
	for _, m := range c.members {
		for _, client := range c.Reports[m.ID].Unauthorized {
			counts[client.Address] += client.Count
		}
	}
	var addresses, replicas []string
	for _, m := range c.members {
		for _, client := range c.Reports[m.ID].Unauthorized {
			if counts[client.Address] >= minUnauthorized {
				addresses = append(addresses, client.Address)
				replicas = append(replicas, m.Name)
			}
		}
	}
	if len(addresses) == 0 {
		return
	}
	c.add(api.Finding{
		Kind:  diag.Unauthorized,
		Where: distinct(replicas),
		What:  "clients keep getting 401 Unauthorized: their addresses are " + joinNames(distinct(addresses)),
		Why:   "their token is missing, unknown or expired; a consumer that gets 401 finds no nsqd",
		Do: "give them a valid token, or add an entry for their network to the auth file; " +
			`to admit all consumers without a token, add an entry with name = "anonymous" and may = ["read"]; ` +
			"go-nsq sends its auth_secret as the token; to see their requests: " +
			"`journalctl -u raftlookupd | grep 401`; this finding clears five minutes after the last 401",
	})
}

// collect merges one list from the reports of all members, and names the members that contributed to it.
func (c *checker) collect(listOf func(diag.Report) []string) (items, replicas []string) {
	for _, m := range c.members {
		if list := listOf(c.Reports[m.ID]); len(list) > 0 {
			items = append(items, list...)
			replicas = append(replicas, m.Name)
		}
	}
	return distinct(items), replicas
}

// checkAuthExpiry announces the end of auth entries. Tokens and certificates get only a note, because they
// may be short-lived on purpose.
func (c *checker) checkAuthExpiry() {
	if entries, replicas := c.collect(func(r diag.Report) []string { return r.ExpiringNetworks }); len(entries) > 0 {
		c.add(api.Finding{
			Severity: api.Warning,
			Kind:     diag.AuthExpiring,
			Where:    replicas,
			What:     "auth entries for networks expire within a week: they include " + joinNames(entries),
			Why:      "their clients then lose access",
			Do:       "change or remove not_after in the auth file, or delete the entries if no client needs them",
		})
	}
	if entries, replicas := c.collect(func(r diag.Report) []string { return r.ExpiringCredentials }); len(entries) > 0 {
		c.add(api.Finding{
			Severity: api.Note,
			Kind:     diag.AuthExpiring,
			Where:    replicas,
			What:     "auth entries for credentials expire within a week: they include " + joinNames(entries),
			Why:      "their clients then lose access",
			Do:       "if a client still needs access, give it a new token, or change not_after in the auth file",
		})
	}
}

// checkAuthFiles reports replicas that have loaded different auth entries. It blames all but the largest
// group that has a file, or all replicas if there is a tie. That group's file may still be the outdated one.
func (c *checker) checkAuthFiles() {
	replicasOf := make(map[string][]string)
	for _, m := range c.members {
		if checksum := c.Reports[m.ID].AuthChecksum; checksum != "" {
			replicasOf[checksum] = append(replicasOf[checksum], m.Name)
		}
	}
	if len(replicasOf) < 2 {
		return
	}
	without := replicasOf[diag.NoAuthFile]
	delete(replicasOf, diag.NoAuthFile)
	groups := slices.SortedFunc(maps.Values(replicasOf), func(a, b []string) int {
		return cmp.Or(len(b)-len(a), slices.Compare(a, b))
	})
	details := []string{"one set on " + joinNames(groups[0])}
	for _, group := range groups[1:] {
		details = append(details, "another on "+joinNames(group))
	}
	if len(without) > 0 {
		details = append(details, "no auth file on "+joinNames(without))
	}
	if len(groups) == 1 || len(groups[0]) > len(groups[1]) {
		groups = groups[1:]
	}
	c.add(api.Finding{
		Kind:  diag.AuthDiffers,
		Where: slices.Sorted(slices.Values(slices.Concat(append(groups, without)...))),
		What:  "the replicas have loaded different auth entries: " + strings.Join(details, "; "),
		Why:   "a client's permissions depend on the replica that it asks, so a revoked token may still work",
		Do: "install the intended file on every replica, and restart any that lacks -auth-file with that flag; " +
			"if the files are already the same, look in the log for a failed reload",
	})
}
