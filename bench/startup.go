package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// nsqdLogInterval is how often nsqd's log is read. The figure comes from the log's own timestamps.
	nsqdLogInterval = 100 * time.Millisecond
	nsqdLogTime     = "2006/01/02 15:04:05.000000"
)

// startup measures how long a real nsqd takes to register its stored topics at all its lookupds. Until then it
// cannot fetch channels, so a topic that it creates meanwhile gets none.
func (b *bench) startup(ctx context.Context) error {
	var systems pair[*system]
	for side, start := range b.deployments() {
		s, err := start(ctx)
		if err != nil {
			return err
		}
		defer s.close()
		systems[side] = s
	}
	for _, topics := range b.sizes.storedTopics {
		var figures pair[figure]
		for range b.sizes.runs {
			for side, s := range systems {
				took, err := b.timeFirstRegistration(ctx, s, topics)
				if err == nil {
					err = s.waitConverged(ctx)
				}
				if err != nil {
					return err
				}
				figures[side].values = append(figures[side].values, took.Seconds())
			}
		}
		b.add(comparison("A real nsqd registers "+digits(float64(topics))+" topics at its start", inSeconds, figures))
	}
	return nil
}

// timeFirstRegistration starts an nsqd that has the given number of topics on its disk, and kills it once it has
// registered them.
func (b *bench) timeFirstRegistration(ctx context.Context, s *system, topics int) (took time.Duration, err error) {
	dir, err := os.MkdirTemp(s.dir, "nsqd-")
	if err != nil {
		return 0, err
	}
	if err := writeNsqdMetadata(dir, topics); err != nil {
		return 0, err
	}
	args := []string{"-data-path=" + dir, "-broadcast-address=127.0.0.1",
		"-tcp-address=127.0.0.1:0", "-http-address=127.0.0.1:0"}
	for _, l := range s.servers {
		args = append(args, "-lookupd-tcp-address="+l.tcp)
	}
	p, err := startProcess(ctx, dir, "nsqd", b.programs.nsqd, args...)
	if err != nil {
		return 0, err
	}
	defer p.Kill()
	err = until(ctx, nsqdLogInterval, waitTimeout, func(context.Context) error {
		log, err := os.ReadFile(p.LogPath)
		if err == nil {
			took, err = registrationTime(string(log))
		}
		return errors.Join(err, p.alive())
	})
	return took, err
}

// writeNsqdMetadata stores topics with two channels each in an nsqd's data path.
func writeNsqdMetadata(dir string, topics int) error {
	type named struct {
		Name     string  `json:"name"`
		Channels []named `json:"channels,omitempty"`
	}
	var all []named
	for i := range topics {
		all = append(all, named{fmt.Sprint("topic-", i), []named{{Name: "a"}, {Name: "b"}}})
	}
	text, err := json.Marshal(map[string]any{"topics": all})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "nsqd.dat"), text, 0o644)
}

// registrationTime returns how long nsqd's first registration took, according to its log. nsqd connects to its
// lookupds one after another. Only then does it announce the names that it has loaded, in lines of their own.
func registrationTime(log string) (time.Duration, error) {
	var began time.Time
	for line := range strings.Lines(log) {
		stamp := strings.TrimPrefix(line, "[nsqd] ")
		at, err := time.Parse(nsqdLogTime, stamp[:min(len(stamp), len(nsqdLogTime))])
		switch {
		case err != nil:
		case strings.Contains(line, "ERROR: LOOKUPD"): // nsqd has skipped the rest of this lookupd's share.
			return 0, fmt.Errorf("nsqd has failed to register: %s", strings.TrimSpace(line))
		case began.IsZero():
			if strings.Contains(line, "adding peer") {
				began = at
			}
		case strings.Contains(line, "): topic REGISTER"), strings.Contains(line, "): channel REGISTER"):
			return at.Sub(began), nil
		}
	}
	return 0, errors.New("nsqd is still registering")
}
