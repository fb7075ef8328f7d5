package effect

import (
	"fmt"
	"strings"
	"unicode"
)

const (
	maxQuotedRunes = 60
	maxNamed       = 5 // items of a list in a sentence
)

// quote puts user text between backticks. It escapes what could end the code span or hide in it, and shortens a long text.
func quote(text string) string {
	var b strings.Builder
	b.WriteByte('`')
	count := 0
	for _, r := range text {
		if count++; count > maxQuotedRunes {
			b.WriteRune('…')
			break
		}
		if r == '`' || !unicode.IsPrint(r) {
			fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	b.WriteByte('`')
	return b.String()
}

func quoteList(items []string, conjunction string) string {
	quoted := make([]string, len(items))
	for i := range min(len(items), maxNamed) {
		quoted[i] = quote(items[i])
	}
	return joinFirst(quoted, conjunction)
}

// joinFirst returns "a, b and c", or "a, b, c, d and 7 more" for a long list.
func joinFirst(items []string, conjunction string) string {
	if len(items) <= 1 {
		return strings.Join(items, "")
	}
	first, last := items[:len(items)-1], items[len(items)-1]
	if len(items) > maxNamed {
		first, last = items[:maxNamed-1], fmt.Sprintf("%d more", len(items)-maxNamed+1)
	}
	return strings.Join(first, ", ") + " " + conjunction + " " + last
}

func upperFirst(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

func lowerFirst(text string) string { return strings.ToLower(text[:1]) + text[1:] }

func ifTrue(condition bool, text string) string { return choose(condition, text, "") }

func choose(condition bool, then, otherwise string) string {
	if condition {
		return then
	}
	return otherwise
}
