package config

import "strings"

const (
	// typingErrors is how many letters may be wrong, missing, too many or swapped in a name that is still recognised.
	typingErrors = 2
	// shortest is the length from which names are recognised. Most short words are near to each other.
	shortest = 7
)

// meantBy returns the option that a name was probably meant to be.
func (p *parser) meantBy(name string) (meant option, ok bool) {
	name = strings.ToLower(strings.ReplaceAll(name, "_", "-"))
	best := typingErrors + 1
	for _, o := range p.options {
		if o.flagOnly || o.name == "config" {
			continue
		}
		if d := distance(name, o.name); len(o.name) >= shortest && d < best || d == 0 {
			best, meant = d, o
		}
	}
	if best <= typingErrors {
		return meant, true
	}
	for _, o := range p.options {
		if o.arg == "FILE" && o.name != "config" && sameWords(name, o.name) {
			return o, true
		}
	}
	return option{}, false
}

// sameWords reports whether a name is that of an option with more words behind it (tls-cert-file),
// or with up to half of its words left out behind the first (tls-ca-file).
func sameWords(name, option string) bool {
	if strings.HasPrefix(name, option+"-") {
		return true
	}
	words, rest := strings.Split(name, "-"), strings.Split(option, "-")
	if words[0] != rest[0] || 2*len(words) < len(rest) {
		return false
	}
	for _, word := range words {
		for len(rest) > 0 && rest[0] != word {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return false
		}
		rest = rest[1:]
	}
	return true
}

// distance returns how many letters have to be changed, added, taken away or swapped with the next
// one to get from a to b.
func distance(a, b string) int {
	if len(a) > len(b)+typingErrors || len(b) > len(a)+typingErrors {
		return typingErrors + 1
	}
	rows := make([][]int, len(a)+1)
	for i := range rows {
		rows[i] = make([]int, len(b)+1)
		for j := range rows[i] {
			switch {
			case i == 0 || j == 0:
				rows[i][j] = i + j
				continue
			case a[i-1] == b[j-1]:
				rows[i][j] = rows[i-1][j-1]
			default:
				rows[i][j] = 1 + min(rows[i-1][j-1], rows[i-1][j], rows[i][j-1])
			}
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				rows[i][j] = min(rows[i][j], 1+rows[i-2][j-2])
			}
		}
	}
	return rows[len(a)][len(b)]
}
