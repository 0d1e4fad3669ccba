package fsm

import "strings"

// MaxNameLength is the maximum length of a topic or channel name in bytes, including any #ephemeral
// suffix (nsqio/nsq, internal/protocol/names.go).
const MaxNameLength = 64

const ephemeralSuffix = "#ephemeral"

// AllTopics is a wildcard for every topic. nsqlookupd accepts it in /lookup, /channels,
// /topic/delete and /topic/tombstone. The wildcard is not a valid name.
const AllTopics = "*"

// ValidName reports whether name is a valid topic or channel name: 1 to 64 bytes of [.a-zA-Z0-9_-]
// with an optional #ephemeral suffix (nsqio/nsq, internal/protocol/names.go).
func ValidName(name string) bool {
	if len(name) > MaxNameLength {
		return false
	}
	base := strings.TrimSuffix(name, ephemeralSuffix)
	for i := range len(base) {
		if !validNameByte(base[i]) {
			return false
		}
	}
	return base != ""
}

func validNameByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' ||
		c == '.' || c == '_' || c == '-'
}

// IsEphemeral reports whether a topic or channel with this name is deleted with its last
// registration.
func IsEphemeral(name string) bool { return strings.HasSuffix(name, ephemeralSuffix) }
