package coderefs

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// keyPlaceholder stands for every key in an alias.
const keyPlaceholder = "{key}"

// The words that accessors and environment variables add to a key, as in isDarkModeEnabled and FEATURE_DARK_MODE.
var (
	namePrefixes = []string{"", "is", "use", "get", "has", "with", "enable", "ff", "flag", "feature", "featureflag", "k", "usesuspense"}
	nameSuffixes = []string{"", "enabled", "disabled", "flag", "feature", "featureflag", "key", "on", "async", "value", "details",
		"detailsasync", "valuewithdetails"}
)

// matcher finds the keys that a word names. It prefers recall: whatever could name a flag is a possible use.
type matcher struct {
	keys     map[string]bool
	byName   map[string][]string // keys by their folded names and aliases
	byPrefix map[string][]string // keys by each of their prefixes that ends with a separator
	bySuffix map[string][]string // keys by each of their suffixes that begins with a separator
	folded   []byte              // a buffer
	known    map[string][]string // the keys of recent names, because code repeats its names
}

// newMatcher returns a matcher for keys. Each alias is KEY=NAME, or a name that contains keyPlaceholder.
func newMatcher(keys, aliases []string) (*matcher, error) {
	m := &matcher{keys: map[string]bool{}, byName: map[string][]string{}, byPrefix: map[string][]string{}, bySuffix: map[string][]string{}}
	m.known = map[string][]string{}
	for _, key := range keys {
		m.keys[key] = true
		m.addName(key, key)
		for i := 1; i < len(key)-1; i++ {
			if isSeparator(key[i]) {
				m.byPrefix[key[:i+1]] = append(m.byPrefix[key[:i+1]], key)
				m.bySuffix[key[i:]] = append(m.bySuffix[key[i:]], key)
			}
			if key[i] == '.' && strings.ContainsAny(key[i+1:], "-_ABCDEFGHIJKLMNOPQRSTUVWXYZ") { // a wrapper may add a namespace
				m.addName(key[i+1:], key)
			}
		}
	}
	for _, alias := range aliases {
		key, name, single := strings.Cut(alias, "=")
		if !single {
			name = alias
		}
		plain := strings.ReplaceAll(name, keyPlaceholder, "x")
		switch {
		case plain == "" || !single && plain == name || slices.ContainsFunc([]byte(plain), func(c byte) bool { return !keyAlphabet[c] }):
			return nil, fmt.Errorf(
				"invalid --alias %q: expected KEY=NAME or a pattern such as can{key}, with letters, digits, '.', '_' and '-'", alias)
		case single && !m.keys[key]:
			return nil, fmt.Errorf("invalid --alias %q: flag %q not found", alias, key)
		}
		for _, k := range keys {
			if !single || k == key {
				m.addName(strings.ReplaceAll(name, keyPlaceholder, k), k)
			}
		}
	}
	return m, nil
}

func (m *matcher) addName(name, key string) {
	if folded := string(fold(nil, []byte(name))); folded != "" {
		m.byName[folded] = append(m.byName[folded], key)
	}
}

// fold appends a name in lower case and without separators, so that all its case styles are equal.
func fold(dst, name []byte) []byte {
	for _, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if !isSeparator(c) {
			dst = append(dst, c)
		}
	}
	return dst
}

// exact returns the key that a word spells. A key without a separator, such as theme, counts only in a literal.
func (m *matcher) exact(w word) (key string, ok bool) {
	text := w.text
	if !m.keys[string(text)] {
		text = bytes.TrimSuffix(text, []byte(".")) // the end of a sentence
	}
	if m.keys[string(text)] && (bytes.ContainsAny(text, "-._") || isLiteral(w) && len(text) == len(w.text)) {
		return string(text), true
	}
	return "", false
}

// isLiteral reports whether a word is a whole string, possibly in escaped quotes, or a symbol such as :theme.
func isLiteral(w word) bool {
	return isQuote(w.previous(1)) && (isQuote(w.after) || w.after == '\\') ||
		w.previous(1) == ':' && strings.IndexByte(" ([,", w.previous(2)) >= 0
}

// evaluationWords are parts of the names that code uses when it evaluates a flag.
var evaluationWords = strings.Fields("flag feature toggle hoist enabled variant variation treatment value details")

// followsEvaluation reports whether the line of a word, or a call that continues on that line, seems to evaluate a flag.
func followsEvaluation(w word) bool {
	text := bytes.TrimRight(w.before, " \t\r\n\"'`")
	if !bytes.HasSuffix(text, []byte("(")) {
		text = w.before
	}
	line := bytes.ToLower(text[bytes.LastIndexByte(text, '\n')+1:])
	return slices.ContainsFunc(evaluationWords, func(part string) bool { return bytes.Contains(line, []byte(part)) })
}

// possible calls found for each key that a word may name: in another case style, as a part of a path such as flags.darkMode, or as the
// start or end of a computed key.
func (m *matcher) possible(w word, found func(key string, name []byte)) {
	if isQuote(w.previous(1)) && (isQuote(w.after) || strings.IndexByte("${%#\\", w.after) >= 0) {
		for _, key := range m.byPrefix[string(w.text)] {
			found(key, w.text)
		}
	}
	if isQuote(w.after) { // as in f"{provider}-checkout", provider + "-checkout" and "%s-checkout"
		suffix, isComputed := w.text, isQuote(w.previous(1)) || w.previous(1) == '}' || w.previous(1) == ')'
		if at := bytes.IndexAny(w.text, "-."); at > 0 && (w.previous(1) == '%' || w.previous(1) == '$') {
			suffix, isComputed = w.text[at:], true
		}
		if isComputed {
			for _, key := range m.bySuffix[string(suffix)] {
				found(key, suffix)
			}
		}
	}
	// An import replaces the characters of a name such as "new cart" or "shop:cart" that a key cannot have.
	if isQuote(w.after) && !isQuote(w.previous(1)) {
		if start := bytes.LastIndexByte(w.before, w.after); start >= 0 && !bytes.ContainsAny(w.before[start:], "\n(,") {
			m.matchName(slices.DeleteFunc(slices.Concat(w.before[start:], w.text), func(c byte) bool { return !keyAlphabet[c] }), found)
		}
	}
	const maxParts = 8 // bounds the work for a long path
	for rest := w.text; len(rest) > 0; _, rest, _ = bytes.Cut(rest, []byte(".")) {
		for end, parts := 0, 0; end <= len(rest) && parts < maxParts; end++ {
			if end == len(rest) || rest[end] == '.' {
				m.matchName(rest[:end], found)
				parts++
			}
		}
	}
	if bytes.IndexByte(w.text, '-') >= 0 { // it may be a subtraction
		for name := range bytes.FieldsFuncSeq(w.text, func(c rune) bool { return c == '-' || c == '.' }) {
			m.matchName(name, found)
		}
	}
}

func (m *matcher) matchName(name []byte, found func(key string, name []byte)) {
	const maxKnown = 1 << 16
	keys, isKnown := m.known[string(name)]
	if !isKnown {
		if len(m.known) == maxKnown {
			clear(m.known)
		}
		keys = m.keysOfName(name)
		m.known[string(name)] = keys
	}
	for _, key := range keys {
		found(key, name)
	}
}

// keysOfName returns the keys that a name spells, with or without the words that accessors add.
func (m *matcher) keysOfName(name []byte) (keys []string) {
	m.folded = fold(m.folded[:0], name)
	if len(m.byName[string(m.folded)]) == 0 && !bytes.ContainsAny(name, "-.") {
		keys = m.keysOfWordRuns(name)
	}
	for _, prefix := range namePrefixes {
		if len(m.folded) <= len(prefix) || string(m.folded[:len(prefix)]) != prefix {
			continue
		}
		rest := m.folded[len(prefix):]
		for _, suffix := range nameSuffixes {
			if end := len(rest) - len(suffix); end > 0 && string(rest[end:]) == suffix {
				keys = append(keys, m.byName[string(rest[:end])]...)
			}
		}
	}
	return keys
}

// keysOfWordRuns finds the keys that two or more consecutive words of an identifier spell, as in shouldShowDarkMode. The folded identifier
// must be in m.folded. Of the runs that begin at one word, only the longest counts.
func (m *matcher) keysOfWordRuns(identifier []byte) (found []string) {
	const maxWords = 16 // bounds the work for a long name
	isUpper := func(i int) bool { return i < len(identifier) && 'A' <= identifier[i] && identifier[i] <= 'Z' }
	isLower := func(i int) bool { return i < len(identifier) && 'a' <= identifier[i] && identifier[i] <= 'z' }
	bounds := make([]int, 0, maxWords+1) // offsets in m.folded
	for i, offset := 0, 0; i < len(identifier) && len(bounds) < maxWords; i++ {
		if isSeparator(identifier[i]) {
			continue
		}
		if offset == 0 || isSeparator(identifier[i-1]) || isUpper(i) && (!isUpper(i-1) || isLower(i+1)) {
			bounds = append(bounds, offset)
		}
		offset++
	}
	bounds = append(bounds, len(m.folded))
	for first := range bounds {
		for end := len(bounds) - 1; end >= first+2; end-- {
			if keys := m.byName[string(m.folded[bounds[first]:bounds[end]])]; len(keys) > 0 {
				found = append(found, keys...)
				break
			}
		}
	}
	return found
}

func isSeparator(c byte) bool { return c == '-' || c == '.' || c == '_' }

func isQuote(c byte) bool { return c == '"' || c == '\'' || c == '`' }
