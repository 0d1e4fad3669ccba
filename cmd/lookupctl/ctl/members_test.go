package ctl

import "testing"

// members prints the replica's findings verbatim.
func TestFindings(t *testing.T) {
	a := serve(t,
		routes{"GET /cluster/status": ok(`{"name":"r1","id":"1","leader":"r1","members":[{"name":"r1",` +
			`"role":"leader","alive":true,"health":"healthy","write_ms":1},` +
			`{"name":"r2","role":"voter","alive":true,"health":"healthy","write_ms":412}],` +
			`"findings":[{"severity":"warning","kind":"slow_disk","where":["r2"],"what":"W",` +
			`"why":"Y","do":"` + "`lookupctl x`" + `"}],"summary":{"title":"T","text":"U."}}`)})
	lookupctl(t, a, "members").want(t, 0,
		"NAME  ROLE    HEALTH                          APPLIED  BEHIND  VERSION  TCP  HTTP  DOWN FOR\n"+
			"r1    leader  healthy                         -        -       -        -    -     -\n"+
			"r2    voter   healthy, disk write took 412ms  -        -       -        -    -     -\n"+
			"\nWARNING      W\n  Impact     Y\n  Fix        `lookupctl --addr http://a x`\n"+
			"  Kind       slow_disk\n\nT. U.\n", "")
}
