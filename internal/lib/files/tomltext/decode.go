package tomltext

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/BurntSushi/toml"
)

// The toml package stores the full path of every key, so a few kilobytes of nested tables would take
// gigabytes. A path may therefore cost at most maxPath: its bytes, plus perLevel for each dot or bracket.
// The longest that our formats need is a host name in the addresses of a network.
const maxPath, perLevel = 640, 32

// Each dot or bracket also makes a table or an array. Their paths together may cost at most minBudget, plus
// budgetPerByte for each byte of the file.
const minBudget, budgetPerByte = 1 << 20, 16

// opaque matches a comment or a string, even an unterminated one, at the start of a text.
var opaque = regexp.MustCompile(`^(?s:#[^\n]*|"""(\\.?|[^\\])*?("{3,5}|$)|'{3}.*?('{3,5}|$)|` +
	`"(\\.|[^"\\\n])*"?|'[^'\n]*'?)`)

// Decode is like toml.Decode, but first rejects keys that are nested too deeply or are too long.
func Decode(text string, to any) (toml.MetaData, error) {
	outer := []int{0} // the cost of the path at each open bracket
	path, inHeader, budget := 0, true, minBudget+budgetPerByte*len(text)
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch c {
		case ' ', '\t':
		case '#', '"', '\'':
			n := len(opaque.FindString(text[i:]))
			path, i = path+n, i+n-1
		case '.':
			path += perLevel
			budget -= path
		case '[', '{':
			path += perLevel
			budget -= path
			outer = append(outer, path)
		case ']', '}':
			outer = outer[:max(len(outer)-1, 1)]
		case '\n', ',':
			path, inHeader = outer[len(outer)-1], len(outer) == 1
		case '=':
			inHeader = false
		default:
			path++
		}
		// A value may be of any length, so only the ends of keys are checked.
		if (path > maxPath || budget < 0) && (c == '=' || c == '[' || c == '{' || (c == ']' && inHeader)) {
			return toml.MetaData{}, fmt.Errorf("line %d: tables or arrays are nested too deeply, or a key is too long",
				1+strings.Count(text[:i], "\n"))
		}
	}
	return toml.Decode(text, to)
}
