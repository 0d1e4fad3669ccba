package ctl

import (
	"net/http"
	"testing"
)

func TestSuggestNames(t *testing.T) {
	names := []string{"audit", "orders", "orders.eu", "orders.us", "payments"}
	const all = "topics: audit, orders, orders.eu, orders.us, payments"
	for name, want := range map[string]string{
		"ordres":    "did you mean orders?",
		"order":     "did you mean orders?",
		"ORDERS":    "did you mean orders?",
		"orders_eu": "did you mean orders.eu?",
		"orders.es": "did you mean orders.eu or orders.us?",
		"invoices":  all,
		"a":         all,
		"":          all,
	} {
		if got := suggestNames(name, "topics", names); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
	if got := suggestNames("orders", "topics", nil); got != "topics: none" {
		t.Errorf("without names: got %q", got)
	}
}

func TestTyposGetSuggestions(t *testing.T) {
	a := serve(t, routes{
		"GET /lookup":   reply(http.StatusNotFound, `{"message":"TOPIC_NOT_FOUND"}`),
		"GET /topics":   ok(`{"topics":["audit","orders"]}`),
		"GET /channels": ok(`{"channels":["billing"]}`),
	})
	const hint = "topic ordres does not exist; did you mean orders?\n"
	const notFound = "lookupctl: http://a returned TOPIC_NOT_FOUND: "
	lookupctl(t, a, "lookup", "ordres").want(t, exitFailed, "", notFound+hint)
	lookupctl(t, a, "topic", "delete", "ordres").want(t, exitDone, "", "lookupctl: warning: "+hint)
	lookupctl(t, a, "channel", "delete", "orders", "biling").want(t, exitFailed, "",
		"lookupctl: topic orders has no channel biling; did you mean billing?\n")

	a.set("GET /topics", reply(http.StatusForbidden, `{"message":"FORBIDDEN"}`))
	lookupctl(t, a, "lookup", "ordres").want(t, exitFailed, "", notFound+"list the topics with 'lookupctl topics'\n")
}
