package message

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// Reword replaces the stored wording of edited messages in text with their current wording. It is for display only: it recognizes
// messages by their shape, so it can miss one, or reword user text that quotes one.
func Reword(text string) string {
	for _, r := range rewordings() {
		if strings.Contains(text, r.phrase) {
			text = r.stored.ReplaceAllString(text, r.current)
		}
	}
	return text
}

type rewording struct {
	phrase  string // the longest literal part of the stored format
	stored  *regexp.Regexp
	current string // template for Regexp.Expand
}

// minPhrase keeps formats such as "%s is %s" from matching unrelated text.
const minPhrase = 10

var rewordings = sync.OnceValue(func() (all []rewording) {
	for _, e := range edits {
		if r, ok := e.rewording(); ok {
			all = append(all, r)
		}
	}
	return all
})

// rewording matches the stored format as a whole text, or as a part of it that is delimited by ": " or "; ". It reports false if the
// stored text lacks an argument that the current format needs.
func (e edit) rewording() (r rewording, ok bool) {
	literals, indexes := parseFormat(e.stored)
	pattern := `(?P<before>^|[:;] )`
	for i, literal := range literals {
		if len(literal) > len(r.phrase) {
			r.phrase = literal
		}
		pattern += regexp.QuoteMeta(literal)
		if i < len(indexes) {
			pattern += `(?P<a` + strconv.Itoa(indexes[i]) + `>[^;]*?)`
		}
	}
	r.stored = regexp.MustCompile(pattern + `(?P<after>$|; )`)

	literals, indexes = parseFormat(e.current)
	r.current = "${before}"
	for i, literal := range literals {
		r.current += strings.ReplaceAll(literal, "$", "$$")
		if i < len(indexes) {
			r.current += "${a" + strconv.Itoa(indexes[i]) + "}"
		}
	}
	r.current += "${after}"
	extended := strings.HasPrefix(e.current, e.stored+"; ") // would grow each time it is reworded
	return r, len(r.phrase) >= minPhrase && !extended && argumentCount(e.current) <= argumentCount(e.stored)
}

var verb = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`%%|%[-+#0-9.]*(?:\[(\d+)\])?[a-zA-Z]`) })

// parseFormat splits a fmt format at its verbs. indexes holds the argument of each verb, counted from 1; literals has one element more.
func parseFormat(format string) (literals []string, indexes []int) {
	literal, end, index := "", 0, 0
	for _, m := range verb().FindAllStringSubmatchIndex(format, -1) {
		literal, end = literal+format[end:m[0]], m[1]
		if format[m[0]:m[1]] == "%%" {
			literal += "%"
			continue
		}
		index++
		if m[2] >= 0 {
			index, _ = strconv.Atoi(format[m[2]:m[3]]) // the pattern matched digits
		}
		literals, indexes, literal = append(literals, literal), append(indexes, index), ""
	}
	return append(literals, literal+format[end:]), indexes
}

func argumentCount(format string) (count int) {
	_, indexes := parseFormat(format)
	for _, index := range indexes {
		count = max(count, index)
	}
	return count
}
