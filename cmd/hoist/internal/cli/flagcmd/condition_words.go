package flagcmd

import (
	"regexp"
	"strings"
)

// operatorPhrases translates the words with which effects describe a condition. The first match counts.
var operatorPhrases = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`^(not )?in segment `), "${1}segment "},
	{regexp.MustCompile(`^(\S+) (start|end)s with `), "$1 ${2}s-with "},
	{regexp.MustCompile(`^(\S+) does not (start|end) with `), "$1 not ${2}s-with "},
	{regexp.MustCompile(`^(\S+) does not contain `), "$1 not contains "},
	{regexp.MustCompile(`^(\S+) is ((?:not )?(?:before|after)) `), "$1 $2 "},
	{regexp.MustCompile(`^(\S+) is at least (\S+)$`), "$1 >= $2"},
	{regexp.MustCompile(`^(\S+) is at most (\S+)$`), "$1 <= $2"},
	{regexp.MustCompile(`^(\S+) is more than (\S+)$`), "$1 > $2"},
	{regexp.MustCompile(`^(\S+) is less than (\S+)$`), "$1 < $2"},
	// These words ask whether there is a value, so "is" stays an unknown operator before them.
	{regexp.MustCompile(`(?i) is (not )?(not|set|unset|empty|blank|null|nil|none|missing|absent|present|defined|undefined)$`), "$0"},
	{regexp.MustCompile(`^(\S+) is (not )?(\S+|"[^"]*")$`), "$1 ${2}in $3"},
}

// withOperatorName returns a condition such as "plan is pro" with the name of its operator, and any other condition unchanged.
func withOperatorName(condition string) string {
	for _, phrase := range operatorPhrases {
		if trimmed := strings.TrimSpace(condition); phrase.pattern.MatchString(trimmed) {
			return phrase.pattern.ReplaceAllString(trimmed, phrase.replacement)
		}
	}
	return condition
}
