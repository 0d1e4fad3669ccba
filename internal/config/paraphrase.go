package config

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// paraphrasedBy returns the settings that an unknown name may be paraphrasing, best match first.
func (p *parser) paraphrasedBy(name string) []option {
	if setting, ok := foreignTerms[separators.ReplaceAllString(strings.ToLower(name), "-")]; ok {
		return []option{p.option(setting)}
	}
	if same := p.renamedBy(name); len(same) > 0 {
		return same
	}
	return p.protectionsLike(name)
}

// renamedBy returns the settings that consist of the same words as the given name, ignoring word
// order and filler words and treating synonyms as equal. Examples of such names are auth_path,
// allowed_nsqds and connection_limit. A name also matches a longer setting if it consists of that
// setting's leading words, and has at least two words.
func (p *parser) renamedBy(name string) []option {
	words := canonicalWords(name)
	var matches []option
	for _, o := range p.options {
		if o.flagOnly || (o.sharedWithNsqlookupd() && o.name != "config") {
			continue
		}
		own := canonicalWords(o.name)
		extra := without(words, own, fillerWords)
		missing := without(own, words, []string{"file"})
		shortened := len(words) < len(own) && slices.Equal(words, own[:len(words)])
		if (len(words) > 1 || o.name == "config") && (shortened || len(extra)+len(missing) == 0) {
			matches = append(matches, o)
		}
	}
	return matches
}

// protectionsLike returns the security settings that share the most words with the given name. It
// considers only names about authentication, TLS, gossip or allowed networks. It returns nothing
// for a name whose prefix suggests another program, such as db_ssl_mode, or for a setting of nsqd
// or nsqadmin.
func (p *parser) protectionsLike(name string) []option {
	words := canonicalWords(name)
	at := slices.IndexFunc(words, func(word string) bool { return slices.Contains(protectionWords, word) })
	if at < 0 || len(without(words[:at], fillerWords, qualifierWords)) > 0 || ofOtherNSQProgram.MatchString(name) {
		return nil
	}
	var best []option
	most := 0
	for _, o := range p.options {
		own := canonicalWords(o.name)
		if !o.protects() || !slices.Contains(own, words[at]) {
			continue
		}
		// Break ties in favor of a setting that starts with the matched security word. For "auth",
		// that prefers auth-file to tls-client-auth-policy.
		score := 2 * (len(own) - len(without(own, words)))
		if own[0] == words[at] {
			score++
		}
		if score > most {
			most = score
			best = nil
		}
		if score == most {
			best = append(best, o)
		}
	}
	return best
}

// protects reports whether ignoring the setting would let someone in or leave traffic unencrypted.
func (o option) protects() bool {
	return o.group == groupTLS || strings.HasPrefix(o.name, "cluster-tls") || o.name == "gossip-key-file"
}

var (
	protectionWords = []string{"auth", "tls", "allow", "gossip", "cert", "ca", "key"}

	// foreignTerms are the names that other servers use for our security settings. A term must
	// match in full, because its individual words, such as "user" or "access", may be common in
	// unrelated variables.
	foreignTerms = map[string]string{
		"tokens-file":   "auth-file",
		"users-file":    "auth-file",
		"access-file":   "auth-file",
		"trusted-nsqds": "allow-nsqd",
		"https-only":    "tls-required",
		"require-https": "tls-required",
		"force-https":   "tls-required",
	}

	// fillerWords add nothing to the name of a setting.
	fillerWords = []string{program, "file", "address", "list", "mode", "enable", "use", "network", "to", "from"}

	// qualifierWords may precede a security word in a name, as "client" does in client_tls. Any
	// other prefix suggests that the name belongs to another program.
	qualifierWords = []string{
		"http", "tcp", "client", "server", "cluster", "raft", "peer", "nsqd",
		"require", "verify", "security", "root", "private", "ip",
	}

	// ofOtherNSQProgram matches the settings of nsqd and nsqadmin that resemble our security
	// settings. Some installations keep one file for all of NSQ's programs.
	ofOtherNSQProgram = regexp.MustCompile(`(?i)^(auth.http|http.client.tls|allow.config|acl.http)[-_]`)

	synonyms = invert(map[string][]string{
		"address":    {"addr", "addresses", "host"},
		"allow":      {"allowed", "allowlist", "whitelist", "permit", "permitted"},
		"auth":       {"authentication", "authorization", "authorisation", "authn", "authz", "acl", "permission"},
		"cert":       {"certificate", "crt"},
		"config":     {"conf", "cfg", "configuration", "setting"},
		"connection": {"conn"},
		"enable":     {"enabled"},
		"file":       {"path", "filename", "filepath", "dir", "directory", "location", "toml", "pem"},
		"max":        {"maximum", "limit"},
		"network":    {"cidr", "subnet"},
		"require":    {"required", "enforce", "force", "only"},
		"tls":        {"ssl", "mtls", "encrypt", "encryption"},
	})

	// wordBoundary matches a boundary between two words that have no separator, as in camel case.
	wordBoundary = regexp.MustCompile(`([a-z])([A-Z])|(?i:\b(auth|tls|ssl|ca|cert|key)(file|path|cert|key))`)
	separators   = regexp.MustCompile(`[^a-z0-9]+`)
)

// canonicalWords splits a name into lower-case singular words, and replaces synonyms.
func canonicalWords(name string) []string {
	name = strings.ToLower(wordBoundary.ReplaceAllString(name, "$1$3-$2$4"))
	var words []string
	for _, word := range separators.Split(name, -1) {
		if canonical, ok := synonyms[word]; ok {
			words = append(words, canonical)
		} else if word != "" {
			singular := strings.TrimSuffix(word, "s")
			words = append(words, cmp.Or(synonyms[singular], singular))
		}
	}
	return words
}

// invert maps each word and its synonyms to the word.
func invert(groups map[string][]string) map[string]string {
	canonical := map[string]string{}
	for word, others := range groups {
		canonical[word] = word
		for _, other := range others {
			canonical[other] = word
		}
	}
	return canonical
}

// without returns the words that none of the lists contains.
func without(words []string, lists ...[]string) []string {
	excluded := slices.Concat(lists...)
	return slices.DeleteFunc(slices.Clone(words), func(word string) bool { return slices.Contains(excluded, word) })
}
