package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// logLines is the number of lines shown from each replica's log after a violation.
const logLines = 15

// showLogs prints the last warnings and errors of each replica.
func showLogs(dir string) {
	logs, err := filepath.Glob(filepath.Join(dir, "nodes", "*", "raftlookupd.log"))
	if err != nil {
		return
	}
	for _, path := range logs {
		log, err := os.ReadFile(path)
		if err != nil {
			fmt.Fprintln(os.Stderr, "torture:", err)
			continue
		}
		var last []string
		for line := range strings.Lines(string(log)) {
			if !strings.Contains(line, " INFO: ") {
				last = append(last[max(0, len(last)+1-logLines):], line)
			}
		}
		fmt.Printf("--- %s\n%s", path, strings.Join(last, ""))
	}
}
