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

// StartNsqadmin starts an nsqadmin that uses the given lookupds, and waits until it serves.
func StartNsqadmin(t *testing.T, lookupds ...*Lookupd) *Nsqadmin {
	t.Helper()
	return StartNsqadminBinary(t, Program("nsqadmin"), lookupds...)
}

// StartNsqadminBinary is like StartNsqadmin, but runs bin, which may be from another NSQ release.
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

// Do sends a request to nsqadmin. The request must succeed without a warning. If out is not nil, Do
// decodes the response into it.
func (a *Nsqadmin) Do(method, path, body string, out *AdminResponse) error {
	if out == nil {
		out = &AdminResponse{}
	}
	if err := Call(a.Client, method, "http://"+a.HTTP+path, body, out); err != nil {
		return err
	}
	// nsqadmin reports the failure of an upstream request in Message.
	if out.Message != "" {
		return fmt.Errorf("%s %s: %s", method, path, out.Message)
	}
	return nil
}

// AdminResponse holds the fields of nsqadmin's API responses that tests read.
type AdminResponse struct {
	Message string `json:"message"`
	// Topics is normally a list of names. In a response about one node, it is a list of objects.
	Topics json.RawMessage `json:"topics"`
	Nodes  []AdminNode     `json:"nodes"`
	// The remaining fields appear only in /api/topics/NAME.
	Channels []struct {
		Name string `json:"channel_name"`
	} `json:"channels"`
	MessageCount int `json:"message_count"`
}

// AdminNode is an entry of /api/nodes. In /api/topics/NAME only Node is set.
type AdminNode struct {
	Node             string `json:"node"`
	BroadcastAddress string `json:"broadcast_address"`
	TCPPort          int    `json:"tcp_port"`
	Topics           []struct {
		Topic      string `json:"topic"`
		Tombstoned bool   `json:"tombstoned"`
	} `json:"topics"`
}
