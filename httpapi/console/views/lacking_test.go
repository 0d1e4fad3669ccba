package views

import (
	"fmt"
	"testing"
)

func TestRegistrationsThatLackAChannelComeFirst(t *testing.T) {
	s := newSite(t)
	s.Connect("a", "orders billing", "orders audit", "orders tail#ephemeral", "clicks")
	s.Connect("b", "orders billing", "clicks")
	s.Connect("c", "orders")
	describe := func(r Registration) string { return fmt.Sprint(r.Topic, " ", r.Nsqd, " ", r.Lacks.First) }

	nsqds := s.get("view=topic&topic=orders").Topic.Nsqds
	wantRows(t, nsqds.Rows, describe, "orders b:4150 [audit]", "orders c:4150 [audit billing]", "orders a:4150 []")
	topics := s.get("view=nsqd&nsqd=b:4150").Nsqd.Topics
	wantRows(t, topics.Rows, describe, "orders b:4150 [audit]", "clicks b:4150 []")
	if nsqds.Lacking != 2 || nsqds.Missing != 0 || topics.Lacking != 1 {
		t.Errorf("counts of the topic %+v, of the nsqd %+v", nsqds, topics)
	}
}
