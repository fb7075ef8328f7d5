// Package shellword quotes the arguments of the commands that hoist advises.
package shellword

import (
	"regexp"
	"strings"
)

var plain = regexp.MustCompile(`^[\w./:@%+,-]+$`)

// Quote returns word in a form that a POSIX shell reads as one word.
func Quote(word string) string {
	if plain.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
