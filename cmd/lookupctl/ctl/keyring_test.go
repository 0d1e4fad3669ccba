package ctl

import (
	"strings"
	"testing"
)

const (
	keyringOld = `{"keys":[{"purpose":"members","fingerprint":"aaaaaaaa","in_use":true,"installed":3,"used_by":3},` +
		`{"purpose":"gossip","fingerprint":"bbbbbbbb","in_use":true,"installed":2,"used_by":2}],"replicas":3,` +
		`"replacing":true,` +
		`"waiting":[{"name":"r3","reason":"connection refused"}]}`
	keyringNew = `{"keys":[{"purpose":"members","fingerprint":"cccccccc","in_use":true,"installed":3,"used_by":3}],` +
		`"replicas":3,"replacing":false,"waiting":[]}`
)

func TestKeyring(t *testing.T) {
	t.Parallel()
	a := serve(t, routes{"GET /cluster/keyring": ok(keyringOld), "POST /cluster/keyring": ok(keyringNew)})
	lookupctl(t, a, strings.Fields("keyring status")...).want(t, 0, ""+
		"PURPOSE  FINGERPRINT  INSTALLED  USED\n"+
		"members  aaaaaaaa     3/3        3/3\n"+
		"gossip   bbbbbbbb     2/3        2/3\n"+
		"A key rotation is in progress.\n"+
		"Waiting for r3: connection refused\n", "")
	lookupctl(t, a, strings.Fields("keyring status -o json")...).want(t, 0, keyringOld+"\n", "")
	for command, query := range map[string]string{
		"install":         "action=install",
		"use aaaaaaaa":    "action=use&key=aaaaaaaa",
		"remove aaaaaaaa": "action=remove&key=aaaaaaaa",
	} {
		r := lookupctl(t, a, strings.Fields("keyring "+command)...)
		if r.code != 0 || !strings.Contains(r.stdout.String(), "cccccccc") ||
			!strings.Contains(r.stdout.String(), "manages no gossip key") {
			t.Errorf("%s: %d %s", command, r.code, r.stdout.String())
		}
		if calls := a.asked("POST"); calls[len(calls)-1] != "/cluster/keyring?"+query {
			t.Errorf("%s asks %s", command, calls)
		}
	}
	lookupctl(t, a, strings.Fields("keyring use")...).want(t, 2, "",
		"lookupctl: keyring use requires FINGERPRINT; see 'lookupctl keyring use --help'\n")
}

// rotate names the replicas that it waits for, and returns when all keys are replaced.
func TestKeyringRotate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		last := strings.Replace(keyringNew, `"waiting":[]`, `"waiting":[{"name":"r2","reason":"it was not asked yet"}]`,
			1)
		moment := strings.Replace(keyringOld, "connection refused", "it was not asked yet", 1)
		a := serve(t, routes{
			"POST /cluster/keyring": ok(moment),
			"GET /cluster/keyring":  inOrder(ok(keyringOld), ok(keyringOld), ok(keyringOld), ok(last), ok(keyringNew)),
		})
		r := lookupctl(t, a, strings.Fields("keyring rotate")...)
		if r.code != 0 || !strings.Contains(r.stdout.String(), "cccccccc") ||
			strings.Contains(r.stdout.String(), "Waiting") ||
			r.stderr.String() != "waiting for r3: connection refused\n" {
			t.Errorf("%d %s %s", r.code, r.stdout.String(), r.stderr.String())
		}
		a.set("GET /cluster/keyring", ok(keyringOld))
		r = lookupctl(t, a, strings.Fields("--timeout 300ms keyring rotate")...)
		if r.code != 1 || !strings.Contains(r.stderr.String(), "continues in the background") {
			t.Errorf("%d %s %s", r.code, r.stdout.String(), r.stderr.String())
		}
	})
}
