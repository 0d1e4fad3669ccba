package ctl

import "testing"

func TestExport(t *testing.T) {
	a := declaring(t)
	lookupctl(t, a, "export").want(t, 0, "[topics]\nchanged = [\"old\", \"used\"]\nold = []\nsame = [\"a\"]\n", "")
	lookupctl(t, a, "-o", "json", "export").want(t, 0,
		`{"topics":{"changed":["old","used"],"old":[],"same":["a"]}}`+"\n", "")
}
