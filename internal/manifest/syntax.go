package manifest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

const nonBreakingSpace = "non-breaking space (U+00A0); replace it with a normal space"

// Syntax converts the YAML parser's error to a position and a readable reason. line and column are 0 if unknown. Common mistakes get
// specific messages, such as a wrong encoding, tabs, and non-breaking spaces pasted from a word processor or browser.
func Syntax(data []byte, err error) (line, column int, why string) {
	if i := firstInvalidUTF8(data); i >= 0 {
		at := position{1, 1}.after(data[:i])
		return at.line, at.column, "this is not UTF-8; save the file as UTF-8"
	}
	one, why := (*yaml.LoadError)(nil), err.Error()
	var loadErrs *yaml.LoadErrors
	if errors.As(err, &loadErrs) && len(loadErrs.Errors) > 0 {
		one = loadErrs.Errors[0]
	} else if !errors.As(err, &one) {
		return 0, 0, why
	}
	if why = one.Message; one.ContextMsg != "" {
		why = one.ContextMsg + ": " + why
	}
	lines := bytes.Split(data, []byte("\n"))
	if bytes.HasPrefix(bytes.TrimSpace(lines[0]), []byte("```")) {
		return 1, 1, "this line is a Markdown code fence; remove it and the closing fence"
	}
	if at := one.Mark.Line; at >= 1 && at <= len(lines) && strings.Contains(why, "invalid Unicode character escape") {
		if pair := surrogatePair.Find(lines[at-1]); pair != nil {
			return at, one.Mark.Column, fmt.Sprintf(
				"YAML has no surrogate pairs; replace %s with the character %s",
				pair,
				decodeEscape(pair),
			)
		}
	}
	for at := max(one.Mark.Line, 1); at <= min(one.Mark.Line+1, len(lines)); at++ {
		if text := bytes.TrimLeft(lines[at-1], " "); bytes.HasPrefix(text, []byte("\t")) {
			return at, len(lines[at-1]) - len(text) + 1, "a tab indents this line; YAML is indented with spaces"
		}
	}
	for at := max(one.Mark.Line-2, 1); at <= min(one.Mark.Line, len(lines)); at++ {
		if text := bytes.TrimSpace(lines[at-1]); bytes.HasPrefix(text, []byte("//")) || bytes.HasPrefix(text, []byte("/*")) {
			return at, bytes.Index(lines[at-1], text) + 1, "a comment begins with #"
		}
	}
	for at := max(one.Mark.Line-1, 1); at <= min(one.Mark.Line, len(lines)); at++ {
		if i := bytes.IndexRune(lines[at-1], '\u00a0'); i >= 0 {
			return at, utf8.RuneCount(lines[at-1][:i]) + 1, nonBreakingSpace
		}
	}
	return one.Mark.Line, one.Mark.Column, "this is not YAML: " + strings.ReplaceAll(why, "\n", " ")
}

var (
	// surrogatePair matches the JSON escape of a character above U+FFFF, which Python emits by default.
	surrogatePair = regexp.MustCompile(`\\u[dD][89abAB][0-9a-fA-F]{2}\\u[dD][c-fC-F][0-9a-fA-F]{2}`)
	// escapePattern also matches an escaped backslash, so that the text after it is not taken for a pair.
	escapePattern = regexp.MustCompile(`\\\\|` + surrogatePair.String())
)

// yamlLineBreaks maps the characters that are ordinary in a JSON string, but line breaks to the YAML parser, to their escapes.
var yamlLineBreaks = map[string]string{"\u0085": `\u0085`, "\u2028": `\u2028`, "\u2029": `\u2029`}

// jsonAsYAML rewrites the strings of a JSON document so that the YAML parser reads them unchanged. It decodes escaped surrogate pairs,
// which YAML does not support, and escapes the line breaks that YAML would fold. Any other document is returned as it is.
func jsonAsYAML(data []byte) []byte {
	affected := bytes.Contains(data, []byte(`\ud`)) || bytes.Contains(data, []byte(`\uD`))
	for raw := range yamlLineBreaks {
		affected = affected || bytes.Contains(data, []byte(raw))
	}
	if !affected || !json.Valid(data) {
		return data
	}
	for raw, escaped := range yamlLineBreaks {
		data = bytes.ReplaceAll(data, []byte(raw), []byte(escaped))
	}
	return escapePattern.ReplaceAllFunc(data, decodeEscape)
}

// decodeEscape returns the character of a surrogate pair, and any other match of escapePattern unchanged.
func decodeEscape(escape []byte) []byte {
	var text string
	if len(escape) == 2 || json.Unmarshal([]byte(`"`+string(escape)+`"`), &text) != nil {
		return escape
	}
	return []byte(text)
}

// firstInvalidUTF8 returns the offset of the first byte that is not valid UTF-8, or -1.
func firstInvalidUTF8(data []byte) int {
	for i := 0; i < len(data); {
		r, n := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && n == 1 {
			return i
		}
		i += n
	}
	return -1
}
