package coderefs

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

const (
	identifier = `([\pL_][\pL\pN_]*)`
	typeName   = `[\w.<>\[\]?&' ]+`
	// literalStart ends each pattern. It opens a string or a symbol, possibly as the first argument of a constructor.
	literalStart = `\s*(?:(?:new\s+)?(?:\w+\.)*[A-Z][\w<>]*(?:(?:\.|::)\w+)?\(\s*|new\(\s*)?(?:[@LRbru]?["'` + "`" + `]|:)$`
)

// declarations match the text before a key that is assigned to a name, which is the first group.
var declarations = sync.OnceValue(func() []*regexp.Regexp {
	return []*regexp.Regexp{
		regexp.MustCompile(identifier + `\s*:[ \t]*` + typeName + `=` + literalStart),                          // NAME: type = "key"
		regexp.MustCompile(`(?:^|\n|\bconst|\bvar)[ \t]*` + identifier + `[ \t]+[\w.]+[ \t]*=` + literalStart), // NAME type = "key"
		regexp.MustCompile(identifier + `(?:\[\]|["']\]?)?\s*(?:=>?|:=?)` + literalStart),                      // NAME = "key", NAME: "key"
		regexp.MustCompile(`(?:^|[\n,{])\s*(\p{Lu}[\p{Lu}\pN_]+)\((?:\s*\w+\s*=)?` + literalStart),             // an enum's NAME("key")
		regexp.MustCompile(`(?:#define\s+|\(def\s+|\bdefine\(["']|@)` + identifier + `(?:["'],|\s)` + literalStart),
	}
})

// genericNames are the folded names of fields and parameters that hold any key.
var genericNames = []string{
	"key", "keys", "name", "id", "value", "flag", "feature", "toggle", "flagkey", "flagname", "flagid", "featurekey",
	"featurename", "featureid", "featureflag", "togglename", "const", "var", "let", "val", "string", "final",
}

// constant is a name that holds a key.
type constant struct {
	key, file string
	// distinctive is set if the name has several words or is in upper case. Another name counts outside its file only after a qualifier,
	// as in Flags.Checkout.
	distinctive bool
}

// constants holds the declarations by name.
type constants map[string][]constant

// add records the name to which the literal key w is assigned.
func (consts constants) add(w word, file string) {
	for _, pattern := range declarations() {
		match := pattern.FindSubmatch(w.before)
		if match == nil || slices.Contains(genericNames, string(fold(nil, match[1]))) {
			continue
		}
		name := string(match[1])
		distinctive := strings.ContainsFunc(name[1:], func(r rune) bool { return r == '_' || unicode.IsUpper(r) })
		if c := (constant{string(w.text), file, distinctive}); !slices.Contains(consts[name], c) {
			consts[name] = append(consts[name], c)
		}
		return
	}
}

// match calls found for each key that the identifier w holds. The use is certain if the name is distinctive and holds only that key.
func (consts constants) match(w word, file string, found func(key string, certain bool)) {
	declared := consts[string(w.text)]
	qualified := w.previous(1) == '.' || w.previous(1) == ':' && w.previous(2) == ':' || w.previous(1) == '>' && w.previous(2) == '-'
	local := slices.ContainsFunc(declared, func(c constant) bool { return c.file == file })
	for _, c := range declared {
		if c.file == file || qualified || c.distinctive && !local {
			found(c.key, c.distinctive && !slices.ContainsFunc(declared, func(other constant) bool { return other.key != c.key }))
		}
	}
}
