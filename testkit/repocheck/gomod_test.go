package repocheck

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// `go install …@version` rejects a module with replace or exclude directives. That is why go.mod
// holds raft-boltdb at a version that builds without one.
func TestGoModCanBeInstalled(t *testing.T) {
	text := read(t, root+"/go.mod")
	if found := regexp.MustCompile(`(?m)^(replace|exclude)\b.*`).FindString(text); found != "" {
		t.Errorf("go.mod contains %q", found)
	}
	if !regexp.MustCompile(`\sgithub.com/hashicorp/raft-boltdb/v2 v2\.3\.0 // \S`).MatchString(text) {
		t.Error("raft-boltdb is not held at 2.3.0, or go.mod does not explain why")
	}
}

// A comment in go.mod explains why a requirement is held back, and names the version to avoid.
func TestDependabotIgnoresWhatGoModHoldsBack(t *testing.T) {
	type rule struct {
		Name     string `yaml:"dependency-name"`
		Versions []string
	}
	var config struct {
		Updates []struct {
			Ecosystem string `yaml:"package-ecosystem"`
			Ignore    []rule
		}
	}
	if err := yaml.Unmarshal([]byte(read(t, root+"/.github/dependabot.yml")), &config); err != nil {
		t.Fatal(err)
	}
	held := regexp.MustCompile(`(?m)^\t(\S+) v\S+ // (\d\S+) `).FindAllStringSubmatch(read(t, root+"/go.mod"), -1)
	if len(held) == 0 {
		t.Fatal("go.mod holds nothing back")
	}
	for _, update := range config.Updates {
		for _, h := range held {
			module, version := h[1], h[2]
			ignores := func(r rule) bool { return r.Name == module && slices.Contains(r.Versions, "= "+version) }
			if update.Ecosystem == "gomod" && !slices.ContainsFunc(update.Ignore, ignores) {
				t.Errorf("Dependabot would propose %s %s", module, version)
			}
		}
	}
}

func TestRootModuleIsFreeOfNSQ(t *testing.T) {
	for _, name := range []string{"go.mod", "go.sum"} {
		if strings.Contains(read(t, root+"/"+name), "github.com/nsqio/") {
			t.Errorf("%s mentions github.com/nsqio, which only the e2e and examples modules may use", name)
		}
	}
}
