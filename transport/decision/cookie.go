package decision

import (
	"net/url"
	"strings"
	"unicode/utf8"
)

// cookieValue returns the value of a cookie from the Cookie headers of a request. The scripts in internal/proxy implement the same rules,
// so that a user gets the same variant everywhere. net/http's parser is stricter than browsers: it drops non-ASCII values.
//
// Surrounding whitespace and one pair of double quotes are removed. The value is percent-decoded if that gives valid UTF-8. A cookie
// counts as missing if it is repeated, is not UTF-8, or has backslash escapes inside quotes, which frameworks decode differently.
func cookieValue(headers []string, name string) (value string, ok bool) {
	count := 0
	for _, header := range headers {
		for pair := range strings.SplitSeq(header, ";") {
			if n, v, found := strings.Cut(pair, "="); found && strings.Trim(n, " \t") == name {
				value = strings.Trim(v, " \t")
				count++
			}
		}
	}
	if count != 1 || !isText(value) {
		return "", false
	}
	if len(value) >= 2 && value[0] == '"' && value[len(value)-1] == '"' {
		if value = value[1 : len(value)-1]; strings.Contains(value, `\`) {
			return "", false
		}
	}
	if decoded, err := url.PathUnescape(value); err == nil && isText(decoded) {
		return decoded, true
	}
	return value, true
}

// isText reports whether s is valid UTF-8 without U+FFFD. nginx's JavaScript cannot distinguish that character from an invalid byte.
func isText(s string) bool { return !strings.ContainsRune(s, utf8.RuneError) }
