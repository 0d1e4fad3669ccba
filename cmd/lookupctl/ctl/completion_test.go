package ctl

import (
	"strings"
	"testing"
)

func TestCompletion(t *testing.T) {
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		r := (&run{}).do(t, "completion", shell)
		if r.code != 0 || r.stderr.String() != "" || !strings.Contains(r.stdout.String(), "__complete") {
			t.Errorf("%s: exit code %d, stderr %q", shell, r.code, r.stderr.String())
		}
	}
	a := serve(t, routes{
		"GET /topics":         ok(`{"topics":["b","a"]}`),
		"GET /nodes":          ok(nodesJSON),
		"GET /cluster/status": ok(statusJSON),
	})
	for args, want := range map[string]string{
		"lookup":           "a\nb\n:4\n",
		"lookup a":         ":4\n",
		"queues":           "a\nb\n:4\n",
		"queues a":         ":4\n",
		"topic create":     ":4\n",
		"snapshot inspect": ":0\n",
		"channel delete":   "a\nb\n:4\n",
		"channel delete a": ":4\n",
		"watch a":          "a\nb\n:4\n",
		"drain":            "n1:4150\nn2:4150\n:4\n",
		"remove":           "r1\nr2\nr3\n:4\n",
		"status --addr":    ":4\n",
		"apply -f":         "toml\n:8\n",
		"status -o":        "table\njson\n:4\n",
	} {
		line := append([]string{"__complete", "--addr", a.URL}, append(strings.Fields(args), "")...)
		if r := (&run{}).do(t, line...); r.stdout.String() != want {
			t.Errorf("%s: %q, want %q", args, r.stdout.String(), want)
		}
	}
	if r := (&run{}).do(t, "__complete", "--addr", dead(t), "lookup", ""); r.stdout.String() != ":4\n" {
		t.Errorf("without a replica: %q", r.stdout.String())
	}
}

// Shells print completions verbatim, so unsafe names must be left out.
func TestCompletionOmitsUnsafeNames(t *testing.T) {
	hostile := func(address string) string {
		return `{"broadcast_address":"` + address + `","tcp_port":1,"http_port":2,"topics":[]}`
	}
	a := serve(t, routes{
		"GET /nodes": ok(`{"producers":[` + hostile(`\u001b[31mred`) + "," +
			hostile(strings.Repeat("x", 3000)) + "," + hostile("n1") + `]}`),
	})
	lookupctl(t, a, "__complete", "topic", "tombstone", "t", "").want(t, 0, "n1:1\n:4\n",
		"Completion ended with directive: ShellCompDirectiveNoFileComp\n")
}
