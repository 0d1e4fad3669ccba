package storage

import "slices"

// EntrySizes holds the size in bytes of each entry of a log without holes.
type EntrySizes struct {
	// firstIndex is the index of the first entry.
	firstIndex uint64
	// bytes holds the size of each entry, in index order.
	bytes []uint32
	// Total is the sum of all sizes.
	Total int
}

// Last returns the index of the last entry. If there are no entries, it returns one less than the
// index of the next entry.
func (s *EntrySizes) Last() uint64 { return s.firstIndex + uint64(len(s.bytes)) - 1 }

// add records the size of an entry. The new entry replaces all entries at or after its index. An
// entry that would leave a hole replaces the whole log.
func (s *EntrySizes) add(index uint64, size int) {
	if index < s.firstIndex || index > s.Last()+1 {
		*s = EntrySizes{bytes: s.bytes[:0]}
	}
	s.remove(index, s.Last())
	if len(s.bytes) == 0 {
		s.firstIndex = index
	}
	s.bytes = append(s.bytes, uint32(size))
	s.Total += size
}

// remove drops a range of indexes, including both ends. The range must be a prefix or a suffix of
// the log.
func (s *EntrySizes) remove(first, last uint64) {
	first, last = max(first, s.firstIndex), min(last, s.Last())
	if len(s.bytes) == 0 || first > last {
		return
	}
	from, to := int(first-s.firstIndex), int(last-s.firstIndex)+1
	for _, n := range s.bytes[from:to] {
		s.Total -= int(n)
	}
	s.bytes = slices.Delete(s.bytes, from, to)
	if from == 0 {
		s.firstIndex = last + 1
	}
}

// sizeAfter returns the total size of the entries that follow the given index.
func (s *EntrySizes) sizeAfter(index uint64) int {
	sum := 0
	for i := len(s.bytes) - 1; i >= 0 && s.firstIndex+uint64(i) > index; i-- {
		sum += int(s.bytes[i])
	}
	return sum
}

// trimIndex returns the index up to which the log must be trimmed to fit in the given size, or 0 if
// it fits already. The last entry is always kept.
func (s *EntrySizes) trimIndex(bytes int) uint64 {
	sum := 0
	for i, size := range slices.Backward(s.bytes) {
		if sum += int(size); sum > bytes && i < len(s.bytes)-1 {
			return s.firstIndex + uint64(i)
		}
	}
	return 0
}
