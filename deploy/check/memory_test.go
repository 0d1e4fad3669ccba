package check

import (
	"strings"
	"testing"
)

// TestGOMEMLIMITIsNotSet checks that replicas are left to find their own memory limit. The variable
// would override it, and neither `kubectl set resources` nor the Vertical Pod Autoscaler updates it.
func TestGOMEMLIMITIsNotSet(t *testing.T) {
	check := func(name string, m manifests, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		_, env := m.commandLine(0)
		for _, setting := range env {
			if strings.HasPrefix(setting, "GOMEMLIMIT=") {
				t.Errorf("%s sets %s", name, setting)
			}
		}
	}
	for name, values := range valuesFiles(t) {
		m, err := manifestsOf(values)
		check("the chart with "+name, m, err)
	}
	for _, dir := range []string{"kubernetes", "secure"} {
		m, err := readManifests(deploy + "/" + dir)
		check("deploy/"+dir, m, err)
	}
}
