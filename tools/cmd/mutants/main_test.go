package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	committed = `package p

const limit = 2 + 1

func Allowed(size int, admin bool) bool {
	return size < limit
}

func Sum(values []int, name string) (sum int, label string) {
	for _, v := range values {
		if v == 0 {
			break
		}
		sum = sum + v
	}
	return sum, name + "!"
}
`
	tests = `package user

import (
	"testing"

	"example.com/m/p"
)

func TestAllowed(t *testing.T) {
	if !p.Allowed(1, false) || p.Allowed(4, false) {
		t.Fail()
	}
}

func TestSum(t *testing.T) {
	if sum, _ := p.Sum([]int{1, 2, 0}, ""); sum != 3 {
		t.Fail()
	}
}
`
)

func TestSurvivors(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		os.MkdirAll(filepath.Dir(name), 0o700)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("go.mod", "module example.com/m\n\ngo 1.27\n")
	write("p/p.go", committed)
	write("user/user_test.go", tests)
	for _, args := range []string{"init", "add .", "-c user.name=test -c user.email=test@example.com commit -m first"} {
		if out, err := exec.Command("git", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", args, err, out)
		}
	}
	write("p/p.go", strings.Replace(committed, "size < limit", "size < limit || admin", 1))
	write("p/untracked.go", "package p\n\nfunc Not(b bool) bool { return !b }\n")

	const (
		operand   = "p/p.go:6:25: operand left out: admin (tried 0 of the 0 tests that reach it)"
		bound     = "p/p.go:6:9: <= instead of <: size < limit (tried 0 of the 0 tests that reach it)"
		condition = "p/p.go:11:6: a condition that is never true: v == 0 (tried 1 of the 1 tests that reach it)"
		statement = "p/p.go:12:4: break left out: break (tried 1 of the 1 tests that reach it)"
		untracked = "p/untracked.go:3:32: a negation left out: !b (tried 0 of the 0 tests that reach it)"
	)
	for _, c := range []struct {
		since, only string
		survivors   []string
		score       string
	}{
		{"", "", []string{operand, bound, condition, statement, untracked}, "4 of 9 bugs were caught"},
		{"HEAD", "", []string{operand, bound, untracked}, "2 of 5 bugs were caught"},
		{"", "operand", []string{operand}, "1 of 2 bugs were caught"},
	} {
		o := options{pkg: "./p", testedBy: "./user", since: c.since, only: c.only, tests: ".",
			limit: time.Minute, budget: time.Hour, parallelism: 2}
		var out strings.Builder
		if err := o.run(t.Context(), &out); err != nil {
			t.Fatal(err)
		}
		var survivors []string
		for line := range strings.Lines(out.String()) {
			if bug, ok := strings.CutPrefix(line, "SURVIVES "); ok {
				survivors = append(survivors, strings.TrimSpace(bug))
			}
		}
		if !slices.Equal(survivors, c.survivors) || !strings.HasSuffix(out.String(), c.score+"\n") {
			t.Errorf("-since %q -only %q: want %q and the survivors %q, got\n%s",
				c.since, c.only, c.score, c.survivors, &out)
		}
	}
}

// The code that connects packages consists mostly of struct literals, and of calls whose errors do not matter.
func TestFieldsAndUncheckedCalls(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod": "module example.com/m\n\ngo 1.27\n",
		"p.go": `package p

import "io"

type Config struct{ Tested, Untested, Constant int }

func New(n int, c io.Closer) Config {
	_ = c.Close()
	return Config{Tested: n, Untested: n, Constant: 1}
}
`,
		"p_test.go": `package p

import ("io"; "testing")

func TestNew(t *testing.T) {
	if New(2, io.NopCloser(nil)).Tested != 2 {
		t.Fail()
	}
}
`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	o := options{pkg: ".", tests: ".", limit: time.Minute, budget: time.Hour, parallelism: 2}
	var out strings.Builder
	if err := o.run(t.Context(), &out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"SURVIVES p.go:8:2: an unchecked call", "SURVIVES p.go:9:37: field Untested", "1 of 3 bugs",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the report lacks %q:\n%s", want, &out)
		}
	}
}
