// Command dist writes the artifacts of a release to a directory.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/deploy/release"
	"github.com/raftlookupd/raftlookupd/internal/version"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "dist:", err)
		os.Exit(1)
	}
}

func run() error {
	chosen := flag.String("targets", "", "build only for these platforms, such as linux/amd64,windows/amd64")
	flag.Usage = func() {
		fmt.Fprintln(flag.CommandLine.Output(),
			"Usage: dist [-targets OS/ARCH,…] FOLDER\n\nIt must run in deploy/release. make dist does that.")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() != 1 {
		flag.Usage()
		os.Exit(2)
	}
	targets, err := choose(*chosen)
	if err != nil {
		return err
	}
	root, rootErr := filepath.Abs("../..")
	out, outErr := filepath.Abs(flag.Arg(0))
	at, timeErr := sourceTime()
	if err := errors.Join(rootErr, outErr, timeErr); err != nil {
		return err
	}
	return release.Release{Root: root, Out: out, Version: version.Binary, Time: at, Targets: targets}.Make()
}

// choose returns the targets with the given names, or all targets if no names are given.
func choose(names string) ([]release.Target, error) {
	all := release.Targets()
	if names == "" {
		return all, nil
	}
	known := map[string]release.Target{}
	for _, t := range all {
		known[t.String()] = t
	}
	var chosen []release.Target
	for name := range strings.SplitSeq(names, ",") {
		t, ok := known[name]
		if !ok {
			return nil, fmt.Errorf("no releases for %q: choose from %v", name, all)
		}
		chosen = append(chosen, t)
	}
	return chosen, nil
}

// sourceTime returns SOURCE_DATE_EPOCH if it is set, and otherwise the time of the commit.
func sourceTime() (time.Time, error) {
	seconds := os.Getenv("SOURCE_DATE_EPOCH")
	if seconds == "" {
		out, err := exec.Command("git", "log", "-1", "--format=%ct").Output()
		if err != nil {
			return time.Time{}, fmt.Errorf(
				"find the time of the commit: %w: without git set SOURCE_DATE_EPOCH to seconds since 1970", err)
		}
		seconds = strings.TrimSpace(string(out))
	}
	n, err := strconv.ParseInt(seconds, 10, 64)
	return time.Unix(n, 0), err
}
