package main

import (
	"cmp"
	"context"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

type lineRange struct{ first, last int }

// changes holds the added and modified lines of each file.
type changes map[string][]lineRange

var hunkHeader = regexp.MustCompile(`^@@ \S+ \+(\d+)(?:,(\d+))? @@`)

// changesSince compares the working tree, untracked files included, with a commit.
func changesSince(ctx context.Context, commit string) (changes, error) {
	diff, err := output(ctx, "git", "diff", "--unified=0", "--find-renames", "--relative", "--no-prefix", "--no-color",
		"--no-ext-diff", commit, "--", "*.go")
	if err != nil {
		return nil, err
	}
	untracked, err := output(ctx, "git", "ls-files", "--others", "--exclude-standard", "*.go")
	if err != nil {
		return nil, err
	}
	changed, file := changes{}, ""
	for _, line := range diff {
		if name, ok := strings.CutPrefix(line, "+++ "); ok {
			file = name
		} else if hunk := hunkHeader.FindStringSubmatch(line); hunk != nil && hunk[2] != "0" {
			first, _ := strconv.Atoi(hunk[1])
			count, _ := strconv.Atoi(cmp.Or(hunk[2], "1"))
			changed[file] = append(changed[file], lineRange{first, first + count - 1})
		}
	}
	for _, file := range untracked {
		changed[file] = []lineRange{{1, math.MaxInt}}
	}
	return changed, nil
}

// touch reports whether any line of the mutated code has changed.
func (c changes) touch(b *bug) bool {
	first, last := b.file.lines.Line(b.node.Pos()), b.file.lines.Line(b.node.End())
	return slices.ContainsFunc(c[filepath.ToSlash(b.file.name)], func(r lineRange) bool {
		return r.first <= last && first <= r.last
	})
}
