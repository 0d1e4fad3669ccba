package nsqdapi

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// endless repeats a text, and fails once far more has been read than any limit on memory allows.
type endless struct {
	text string
	read int
}

func (e *endless) Read(p []byte) (int, error) {
	if e.read > 1<<20 {
		return 0, errors.New("read on and on")
	}
	for i := range p {
		p[i] = e.text[(e.read+i)%len(e.text)]
	}
	e.read += len(p)
	return len(p), nil
}

func TestEndlessStatsAreCutOff(t *testing.T) {
	errEnough := errors.New("enough")
	for _, c := range []struct {
		start, repeated string
		want            error
	}{
		{`{"health":"`, `a`, ErrTooLarge},
		{`{"other":"`, `a`, ErrTooLarge},
		{`{`, ` `, ErrTooLarge},
		{`{"other":`, `{"` + strings.Repeat("a", 1000) + `":`, ErrTooLarge},
		{`{"topics":[`, `{},`, errEnough},
		{`{"topics":[`, `null,`, errEnough},
		{`{"topics":[{"channels":[`, `{},`, errEnough},
	} {
		rows := 0
		body := io.MultiReader(strings.NewReader(c.start), &endless{text: c.repeated})
		_, err := decodeStats("nsqd:4151", body, func(string) error {
			if rows++; rows > 100 {
				return errEnough
			}
			return nil
		})
		if !errors.Is(err, c.want) {
			t.Errorf("%s%.10s…: %v, want %v", c.start, c.repeated, err, c.want)
		}
	}
}

func TestStatsOf(t *testing.T) {
	var asked, body string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = r.URL.RawQuery
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	read := func() (Stats, error) {
		return Client{server.Client()}.StatsOf(t.Context(), server.Listener.Addr().String(), "t",
			func(string) error { return nil })
	}
	// An old nsqd lists its clients anyway, which may take far more than the limit on a token.
	body = `{"health":"NOK - ` + "\xff" + `","start_time":7,"topics":[{"topic_name":"t","channels":[{"clients":[` +
		strings.Repeat(`{"hostname":"worker"},`, maxStatsToken) + `{}],"channel_name":"c","depth":3}]}]}`
	if s, err := read(); err != nil || s.StartTime != 7 || s.Topics[0].Channels[0].Depth != 3 ||
		asked != "format=json&include_clients=false&include_mem=false&topic=t" {
		t.Errorf("%s: %+v, %v", asked, s, err)
	}
	for _, body = range []string{"", "<html>", `{"status":"maintenance"}`, `{"health":"OK","topics":[`} {
		if s, err := read(); err == nil {
			t.Errorf("%q passes for %+v", body, s)
		}
	}
}

// No topic or channel gets past admit.
func FuzzDecodeStats(f *testing.F) {
	f.Add([]byte(`{"topics":[{"topic_name":"t","channels":[{"channel_name":"c","depth":-1},null]}],"topics":[{}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		admitted := make(map[string]bool)
		s, _ := decodeStats("nsqd:4151", bytes.NewReader(body), func(name string) error {
			admitted[name] = true
			return nil
		})
		for _, topic := range s.Topics {
			for _, channel := range append(topic.Channels, ChannelStats{Name: topic.Name}) {
				if !admitted[channel.Name] {
					t.Errorf("%q was not admitted", channel.Name)
				}
			}
		}
	})
}
