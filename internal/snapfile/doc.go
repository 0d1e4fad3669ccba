// Package snapfile reads and writes registry backups. A file consists of a header that describes
// the registry, a body, and a checksum over both:
//
//	"raftlookupd-snapshot 1\n"
//	the Header as JSON, at most 16 KiB, and "\n"
//	chunks, each a length (4 bytes, big-endian) followed by that many bytes, at most 64 KiB
//	a length of 0
//	SHA-256 of everything before it
//
// No data may follow the checksum. The body is opaque here; the fsm package defines it.
//
// The package starts no goroutines. Writer and Reader are not safe for concurrent use, and block
// whenever the underlying writer or reader does.
//
// Guarantees:
//
//   - A Reader returns io.EOF only if the whole file is intact. Do not trust the header or the body
//     until then.
//   - An incomplete file is always detected.
//   - No input causes a panic or needs more than a few fixed-size buffers.
//   - A later version may add fields to the header without changing the format number. Any
//     change that an older reader would misinterpret requires a new number.
package snapfile
