package config

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestNumbersWithoutAUnit(t *testing.T) {
	const own = "commit_timeout = 500\ndead_after = 600000\nisolation_timeout = 30000\nraft_timeout = 300\n" +
		"replica_grace = 60000"
	old, err := Parse([]string{"-config=" + file(t, own)}, nil, io.Discard)
	want := Default("h").Timing
	want.CommitTimeout = 500 * time.Millisecond
	want.DeadAfter = 10 * time.Minute
	if err != nil || old.Timing != want || len(old.Log.Warnings) != 5 {
		t.Errorf("%+v, %v, warnings %q", old.Timing, err, old.Log.Warnings)
	}

	args := []string{"-config=" + file(t, "inactive_producer_timeout = 60000\ntombstone_lifetime = 0")}
	c, err := Parse(args, nil, io.Discard)
	if err != nil || c.InactiveTimeout != time.Minute {
		t.Errorf("nsqlookupd's own: %v, %v", c.InactiveTimeout, err)
	}
	if w := c.Log.Warnings; len(w) != 1 ||
		!strings.Contains(w[0], `inactive_producer_timeout: 60000 has no unit and means 1m0s`) {
		t.Errorf("warnings %q", w)
	}
	if c, _ := Parse([]string{"-config=" + file(t, `tombstone_lifetime = "5s"`)}, nil,
		io.Discard); len(c.Log.Warnings) != 0 {
		t.Errorf("warnings %q about a duration with a unit", c.Log.Warnings)
	}
}

// An nsqd sends a PING every 15 seconds, so a timeout shorter than two PINGs causes a warning.
func TestShortInactiveTimeout(t *testing.T) {
	for given, want := range map[string]int{"29s": 1, "30s": 0} {
		c, err := Parse([]string{"-inactive-producer-timeout", given}, nil, io.Discard)
		if err != nil || len(c.Log.Warnings) != want ||
			want > 0 && !strings.HasPrefix(c.Log.Warnings[0],
				"-inactive-producer-timeout: nsqds send a PING every 15 seconds") {
			t.Errorf("%s: warnings %q, %v", given, c.Log.Warnings, err)
		}
	}
}

func TestUnknownCommand(t *testing.T) {
	for _, args := range [][]string{{"recovr"}, {"recovr", "-help"}, {"help"}, {"version", "-x"}} {
		_, err := Parse(args, nil, io.Discard)
		wantLines(t, err,
			[]string{`unknown command "` + args[0] + `": the commands are config, healthcheck and recover`})
	}
}

func TestLoopbackAddressForOtherMachines(t *testing.T) {
	for line, want := range map[string]string{
		"-join=a -broadcast-address=127.0.0.1":                 "-broadcast-address",
		"-join=a -cluster-advertise-address=localhost:4162":    "-cluster-advertise-address",
		"-join=127.0.0.1:5163 -broadcast-address=127.0.0.1":    "",
		"-broadcast-address=127.0.0.1 -bootstrap-expect=1":     "",
		"-join=a -gossip-advertise-address=[::1]:4163 -reader": "-gossip-advertise-address",
	} {
		c, err := Parse(strings.Fields(line), nil, io.Discard)
		if got, _, _ := strings.Cut(strings.Join(c.Log.Warnings, ""), ":"); err != nil || got != want {
			t.Errorf("%s: warnings %q, %v", line, c.Log.Warnings, err)
		}
	}
}
