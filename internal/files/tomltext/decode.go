package tomltext

import (
	"fmt"

	"github.com/BurntSushi/toml"
)

const (
	// maxDepth bounds tables and lists within each other. No file of the product needs more than four.
	maxDepth = 32
	// perPart is what package toml needs for each part of a key, in bytes, besides its letters.
	perPart = 40
	// maxPaths and pathsPerByte bound what the full names of all keys take, in bytes, depending on
	// the size of the text.
	maxPaths, pathsPerByte = 1 << 20, 16
)

// Decode is toml.Decode for a text whose keys are not nested beyond reason.
func Decode(text string, to any) (toml.MetaData, error) {
	if line := scan(text).beyond; line > 0 {
		return toml.MetaData{}, fmt.Errorf("line %d: too many tables or lists within each other", line)
	}
	return toml.Decode(text, to)
}
