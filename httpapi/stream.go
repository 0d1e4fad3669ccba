package httpapi

import (
	"bufio"
	"bytes"
	"io"
	"iter"
	"net/http"
	"sync"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// stream is a body that is produced as the client reads it, because it can be as large as the registry.
type stream struct {
	s    *Server
	body fsm.Stream
}

func (b stream) write(w http.ResponseWriter) {
	out := newChunkBuffer(chunkWriter{b.s, w})
	defer out.close()
	b.body(out.Writer)
}

// length produces the body only to count its bytes.
func (b stream) length() int64 {
	var n byteCount
	out := newChunkBuffer(&n)
	b.body(out.Writer)
	out.close()
	return int64(n)
}

type byteCount int64

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

// streamed returns a successful response with a streamed body.
func (s *Server) streamed(f form, body fsm.Stream) response {
	return response{code: http.StatusOK, form: f, stream: stream{s, body}}
}

// streamList is like Server.encode for a value with a long list. The named field of v must be an empty
// list, and the items take its place. Encoding stops when the client disconnects.
func streamList[T any](s *Server, v any, field string, items iter.Seq[T]) response {
	return streamLists(s, v, longList[T]{field, items})
}

// longList holds the items of a field.
type longList[T any] struct {
	field string
	items iter.Seq[T]
}

// streamLists is like streamList for several lists, which must be in the order of their fields.
func streamLists[T any](s *Server, v any, lists ...longList[T]) response {
	return s.streamed(formJSON, func(out *bufio.Writer) {
		written := 0
		for _, list := range lists {
			before, _ := splitAtList(v, list.field)
			_, _ = out.Write(before[written:])
			written = len(before)
			separator := ""
			for item := range list.items {
				_, _ = out.WriteString(separator)
				if _, err := out.Write(encodeKnown(item)); err != nil {
					return
				}
				separator = ","
			}
		}
		_, _ = out.Write(encodeKnown(v)[written:])
	})
}

// splitAtList encodes v, and splits it between the brackets of the named field, which must be an empty list.
func splitAtList(v any, field string) (before, after []byte) {
	encoded, opening := encodeKnown(v), `"`+field+`":[`
	at := bytes.Index(encoded, []byte(opening)) + len(opening)
	return encoded[:at], encoded[at:]
}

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
