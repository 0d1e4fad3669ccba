package console

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
)

func TestNsqdsThatLackAChannel(t *testing.T) {
	r := newReplica(t)
	r.Connect("queue1", "orders billing", "orders audit", "clicks archive", "clicks tail#ephemeral")
	r.Connect("queue2", "orders billing", "clicks archive")
	r.Connect("queue3", "orders billing")
	r.serve(t, nil)

	p := browser.Open(t, r.url+"/#/topics/orders", 1366, 768)
	p.Shows("#verdict.warning", "Lookups return 3 nsqds", "2 nsqds lack a channel")
	p.Hides(".tabs", "Missing")
	p.Shows(row("queue2:4150"), "billing", "lacks", "audit")
	p.Hides(row("queue1:4150"), "lacks")
	// The channel that queue2 lacks has the color of the warning, and the one that it has does not.
	colors := p.Eval(`[...document.querySelectorAll('` + row("queue2:4150") + ` :is(.chip, .tag)')]
		.map((label) => getComputedStyle(label).color).join(";")`)
	if c := strings.Split(colors, ";"); len(c) != 3 || c[0] == c[1] || c[2] != c[1] {
		t.Errorf("the labels billing, lacks and audit have the colors %s", colors)
	}

	p.Click("#nsqds a", "queue2:4150")
	p.Shows("#verdict.warning", "Online with 2 topics", "lacks a channel of 1 topic")

	p.Visit("#/topics/clicks")
	p.Shows("#verdict.ok", "Lookups return 2 nsqds")
	wantNoErrors(t, p)
}
