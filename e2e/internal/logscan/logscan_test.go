package logscan

import (
	"slices"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	Keep("a+token/of-20-signs\n")
	Keep("-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMGByqGSM49AgEG\n-----END PRIVATE KEY-----\n")
	for line, is := range map[string]bool{
		"panic: late":        true,
		"WARNING: DATA RACE": true,
		"GET /topics?access_token=a%2Btoken%2Fof-20-signs": true,
		"token=a+token/of-20-signs":                        true,
		"key 308187020100301306072a8648ce3d020106":         true, // the key, in hex
		"MIGHAgEAMBMGByqGSM49AgEG":                         true,
		"created rl_abcdefghijklmnopqrstuvwxyz":            true,
		"-----BEGIN PRIVATE KEY-----":                      true,
		"-----BEGIN CERTIFICATE-----":                      false,
		"GET /topics?access_token=hidden":                  false,
	} {
		log := "ready\n" + strings.Repeat("x", 1<<17) + "\n" + line + "\ngoroutine 1 [running]:\n"
		if got := Find(log); is != slices.Equal(got, []string{line}) || !is && len(got) > 0 {
			t.Errorf("%s: found %.200q", line, got)
		}
	}
}
