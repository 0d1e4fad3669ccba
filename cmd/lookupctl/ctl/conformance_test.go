package ctl

import (
	"strings"
	"testing"
)

//nolint:lll // The expected output is quoted verbatim.
func TestConformance(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{"GET /info": ok(`{"version":"1.2.1"}`), "GET /ping": ok("PONG")})
		l := listen(t)
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				_ = c.Close()
			}
		}()
		t.Cleanup(func() { _ = l.Close() })
		conformance := func(args ...string) *run {
			t.Helper()
			r := &run{names: []string{a.host(), "a"}, env: []string{"LOOKUPCTL_ADDR=other"}}
			return r.do(t, append([]string{"conformance", "--http", a.URL, "--tcp", l.Addr().String()}, args...)...)
		}
		conformance("http-info", "tombstone").want(t, exitDone, `CHECK      RESULT  EXPECTED
http-info  pass    GET /info returns the version, which clients use to choose their requests.

http://a (version 1.2.1): 1 passed, 0 failed, 0 known to differ, 1 not run.
To run all checks, add --write --slow. See --help for their side effects.
`, "")
		conformance("http-ping").want(t, exitFailed, `CHECK      RESULT  EXPECTED
http-ping  fail    GET /ping returns 200 OK.

fail         http-ping
at           GET /ping
expected     200 OK
seen         200 PONG
source       nsqlookupd/http.go pingHandler

http://a (version 1.2.1): 0 passed, 1 failed, 0 known to differ, 0 not run.
`, "lookupctl: 1 required check failed; see above for details\n")
		conformance("--list", "tombstone-lifetime").want(t, exitDone,
			`CHECK               NEEDS           KIND      EXPECTED                                                     SOURCE
tombstone-lifetime  --write --slow  required  After the tombstone lifetime, /lookup lists the nsqd again.  nsqlookupd/registration_db.go IsTombstoned
`, "")
		if r := conformance("--http", dead(t)); r.code != exitFailed ||
			!strings.HasSuffix(r.stderr.String(), "specify the lookupd's addresses with --http and --tcp\n") {
			t.Errorf("exit code %d, %s", r.code, r.stderr.String())
		}
		const help = "; see 'lookupctl conformance --help'\n"
		conformance("--slow").want(t, exitUsage, "", "lookupctl: --slow requires --write"+help)
		conformance("none").want(t, exitUsage, "", "lookupctl: unknown check: none; list the checks with --list"+help)
		(&run{}).do(t, "conformance", "--http", "a,b").want(t, exitUsage, "",
			"lookupctl: conformance tests one lookupd, but 2 addresses were given; choose one with --http"+help)
	})
}
