package api

import (
	"encoding/json"
	"testing"
)

// Scripts and dashboards depend on the names of the fields.
func TestStatusFields(t *testing.T) {
	raw, err := json.Marshal(Status{Members: []Member{{}}})
	if err != nil {
		t.Fatal(err)
	}
	const addresses = `{"tcp":"","http":"","cluster":"","gossip":""}`
	want := `{"name":"","id":"","version":"","cluster_id":"","role":"","reader":false,"leader":"",` +
		`"term":0,"ready":false,"reason":"","waiting_for":"",` +
		`"commit_index":0,"applied_index":0,"last_contact_ms":0,"incarnation":0,"divergences":0,"addresses":` +
		addresses + `,` +
		`"registry":{"index":0,"fingerprint":"","topics":0,"channels":0,"producers":0,"sessions":0,` +
		`"orphans":0,"tombstones":0,"pending":0,"overlay":false,"nsqds_without_channels":0,` +
		`"conflicts":null},` +
		`"members":[{"name":"","id":"","role":"","alive":false,"health":"","applied_index":0,"lag":0,` +
		`"last_contact_ms":0,"divergences":0,"version":"","gone_ms":0,"leaving":false,` +
		`"addresses":` + addresses + `,` +
		`"led_ms":0,"cluster_tls":{"mode":"","certificate":"","issuer":"","not_after":"0001-01-01T00:00:00Z",` +
		`"plain":0},"key":"","write_ms":0,"round_trip_ms":0,"cannot_lead":""}],` +
		`"findings":null,"leaderless_ms":0,"voting":{"voters":0,"able":0,"needed":0,"may_fail":0,` +
		`"critical":null},"summary":{"severity":"","title":"","text":""}}`
	if string(raw) != want {
		t.Errorf("status is\n%s, want\n%s", raw, want)
	}
}
