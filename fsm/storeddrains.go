package fsm

import (
	"bufio"
	"io"
)

// ReadDrained returns the drained nsqds of a snapshot. Unlike Restore, it holds only one frame in memory,
// and does not verify the rest of the snapshot. It may stop before the end of src.
func ReadDrained(src io.Reader) (drained []Drained, err error) {
	b := &builder{frames: frameReader{r: bufio.NewReaderSize(src, frameChunk)}}
	h, err := b.header()
	if err != nil || h.drained == 0 {
		return nil, err
	}
	for _, count := range []uint64{h.replicas, h.sessions, h.topics, h.histories} {
		for range count {
			if _, err := b.frames.next(); err != nil {
				return nil, err
			}
		}
	}
	for range h.drained {
		d, err := b.frames.next()
		if err != nil {
			return nil, err
		}
		drained = append(drained, d.drained())
		if err := d.end(); err != nil {
			return nil, err
		}
	}
	return drained, nil
}
