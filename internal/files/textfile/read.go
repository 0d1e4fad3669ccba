package textfile

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf16"
)

// The sizes for Read.
const (
	Limit = 1 << 20  // for most files
	Large = 32 << 20 // for files that may have 100,000 entries
)

// Read returns the text of a file of at most limit bytes. A byte order mark does not count, text in
// UTF-16 with such a mark becomes UTF-8, and each line ends with \n alone. The error names the
// file.
func Read(path string, limit int) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }() // nothing was written
	return ReadFrom(f, path, limit)
}

// ReadFrom is Read for what has no path, such as standard input. name is for errors.
func ReadFrom(r io.Reader, name string, limit int) (string, error) {
	raw, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return "", err
	}
	if len(raw) > limit {
		return "", fmt.Errorf("%s is larger than %d MiB", name, limit>>20)
	}
	return clean(raw), nil
}

var lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")

func clean(raw []byte) string {
	text := string(raw)
	for mark, order := range map[string]binary.ByteOrder{
		"\xff\xfe": binary.LittleEndian,
		"\xfe\xff": binary.BigEndian,
	} {
		if strings.HasPrefix(text, mark) {
			text = fromUTF16(raw[len(mark):], order)
		}
	}
	return lineEnds.Replace(strings.TrimPrefix(text, "\ufeff"))
}

func fromUTF16(raw []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(raw)/2)
	for i := range units {
		units[i] = order.Uint16(raw[2*i:])
	}
	return string(utf16.Decode(units))
}
