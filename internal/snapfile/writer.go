package snapfile

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io"
)

// Writer writes a snapshot file. The file is complete only after Close has returned nil.
type Writer struct {
	// dst writes to both the file and the checksum.
	dst io.Writer
	sum hash.Hash
	// chunk is the pending chunk, which starts with room for its length.
	chunk []byte
	// err is the first error, which later calls keep returning.
	err error
}

// lengthBytes is the size of a chunk's length prefix.
const lengthBytes = 4

// NewWriter writes the header of a file to w, and returns a Writer for its body.
func NewWriter(w io.Writer, h Header) (*Writer, error) {
	sum := sha256.New()
	f := &Writer{dst: io.MultiWriter(w, sum), sum: sum, chunk: make([]byte, lengthBytes, lengthBytes+maxChunk)}
	f.put(h.encode())
	return f, f.err
}

// Write implements io.Writer for the body.
func (f *Writer) Write(p []byte) (int, error) {
	written := 0
	for len(p) > 0 && f.err == nil {
		n := min(len(p), cap(f.chunk)-len(f.chunk))
		f.chunk = append(f.chunk, p[:n]...)
		p, written = p[n:], written+n
		if len(f.chunk) == cap(f.chunk) {
			f.flush()
		}
	}
	if f.err != nil {
		return 0, f.err
	}
	return written, nil
}

// Close writes the trailer. Call it once, after the last Write. It does not close the underlying
// writer.
func (f *Writer) Close() error {
	if len(f.chunk) > lengthBytes {
		f.flush()
	}
	f.flush() // An empty chunk ends the body.
	f.put(f.sum.Sum(nil))
	return f.err
}

func (f *Writer) flush() {
	binary.BigEndian.PutUint32(f.chunk, uint32(len(f.chunk)-lengthBytes))
	f.put(f.chunk)
	f.chunk = f.chunk[:lengthBytes]
}

func (f *Writer) put(b []byte) {
	if f.err == nil {
		_, f.err = f.dst.Write(b)
	}
}
