package views

import (
	"cmp"
	"iter"
	"slices"
)

const (
	// minBatch is the number of rows that one scan of sortedPage may pick.
	minBatch = 2048
	// maxScans makes the batches of a huge list larger, so that the time stays linear.
	maxScans = 32
)

// positioned is a row with its position in the unsorted list.
type positioned[T any] struct {
	row      T
	position int
}

// sortedPage returns a page of the rows after a stable sort, and the number of rows. The list can be as
// long as the registry, so it is scanned once for each batch up to that page, and never held whole.
func sortedPage[T any](rows iter.Seq[T], compare func(a, b *T) int, skip, limit int) (page []T, found int) {
	stable := func(a, b *positioned[T]) int { return cmp.Or(compare(&a.row, &b.row), a.position-b.position) }
	var after *positioned[T]
	for done := 0; ; {
		var batch []*positioned[T]
		size := max(1, min(skip+limit-done, max(minBatch, found/maxScans)))
		batch, found = firstRows(rows, stable, after, size)
		for _, r := range batch {
			if done++; done > skip && len(page) < limit {
				page = append(page, r.row)
			}
		}
		if skip >= found || done >= min(skip+limit, found) || len(batch) < size {
			return page, found
		}
		after = batch[size-1]
	}
}

// firstRows returns the first n rows that follow a row, which may be nil, and the number of all rows.
func firstRows[T any](
	rows iter.Seq[T], compare func(a, b *positioned[T]) int, after *positioned[T], n int,
) (first []*positioned[T], found int) {
	var last *positioned[T]
	next := new(positioned[T])
	for row := range rows {
		*next = positioned[T]{row, found}
		found++
		if (after != nil && compare(next, after) <= 0) || (last != nil && compare(next, last) > 0) {
			continue
		}
		if first, next = append(first, next), new(positioned[T]); len(first) == 2*n {
			slices.SortFunc(first, compare)
			first, last = first[:n], first[n-1]
		}
	}
	slices.SortFunc(first, compare)
	return first[:min(n, len(first))], found
}
