package httpapi

import (
	"bufio"
	"io"
	"sync"
)

var chunkBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, chunkBytes) }}

// chunkBuffer collects a body in chunks. It keeps its first error, which every later write returns. An
// error means that the client has disconnected, which net/http handles.
type chunkBuffer struct{ *bufio.Writer }

func newChunkBuffer(w io.Writer) chunkBuffer {
	out := chunkBuffers.Get().(*bufio.Writer)
	out.Reset(w)
	return chunkBuffer{out}
}

// close sends the last chunk.
func (b chunkBuffer) close() {
	_ = b.Flush()
	b.Reset(nil)
	chunkBuffers.Put(b.Writer)
}
