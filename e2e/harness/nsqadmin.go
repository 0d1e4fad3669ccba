package harness

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
)

// Nsqadmin is a real nsqadmin.
type Nsqadmin struct {
	*Process
	HTTP   string
	Client *http.Client
}

func StartNsqadmin(t *testing.T, lookupds ...*Lookupd) *Nsqadmin {
	t.Helper()
	return StartNsqadminBinary(t, Program("nsqadmin"), lookupds...)
}

// StartNsqadminBinary does the same with the nsqadmin of any release.
func StartNsqadminBinary(t *testing.T, bin string, lookupds ...*Lookupd) *Nsqadmin {
	t.Helper()
	a := &Nsqadmin{HTTP: FreeAddress(t), Client: NewHTTPClient()}
	t.Cleanup(a.Client.CloseIdleConnections)
	args := []string{"-http-address", a.HTTP}
	for _, l := range lookupds {
		args = append(args, "-lookupd-http-address", l.HTTP)
	}
	a.Process = StartProcess(t, "nsqadmin", bin, args...)
	Eventually(t, Timeout, func() error {
		return Call(a.Client, http.MethodGet, "http://"+a.HTTP+"/ping", "", nil)
	})
	return a
}

// Do sends a request that nsqadmin must answer without a warning.
func (a *Nsqadmin) Do(method, path, body string, out *AdminResponse) error {
	if out == nil {
		out = &AdminResponse{}
	}
	if err := Call(a.Client, method, "http://"+a.HTTP+path, body, out); err != nil {
		return err
	}
	if out.Message != "" { // a server did not answer as it should
		return fmt.Errorf("%s %s: %s", method, path, out.Message)
	}
	return nil
}

// AdminResponse has the fields of nsqadmin's API that tests read.
type AdminResponse struct {
	Message string          `json:"message"`
	Topics  json.RawMessage `json:"topics"` // names, or objects if the answer is about one node
	Nodes   []AdminNode     `json:"nodes"`
	// only in /api/topics/x
	Channels []struct {
		Name string `json:"channel_name"`
	} `json:"channels"`
	MessageCount int `json:"message_count"`
}

// AdminNode is a row of /api/nodes. In /api/topics/x it has only the name.
type AdminNode struct {
	Node             string `json:"node"`
	BroadcastAddress string `json:"broadcast_address"`
	TCPPort          int    `json:"tcp_port"`
	Topics           []struct {
		Topic      string `json:"topic"`
		Tombstoned bool   `json:"tombstoned"`
	} `json:"topics"`
}
