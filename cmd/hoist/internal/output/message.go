package output

import (
	"io"
	"regexp"
	"slices"
	"strings"
)

var (
	// messageLabel matches the indentation of a line and a label such as "warning: ".
	messageLabel = regexp.MustCompile(`^ *(?:[a-z]+: )?`)
	// suggestedCommand matches a command, or options at the start of a line, up to the punctuation that ends the clause.
	suggestedCommand = regexp.MustCompile(`(?:^--|(?:^| )\(?hoist )[a-z-](?:"[^"]*"|'[^']*'|[,;]\S|[^,;])*[,;]?`)
)

// WrapMessage wraps an escaped message at words if w is a terminal, and otherwise returns it unchanged. In a line that is too long, each
// suggested command gets a line of its own and is not wrapped, so that it can be copied.
func WrapMessage(w io.Writer, text string) string { return wrapMessage(text, NewPage(w, false).width) }

func wrapMessage(text string, width int) string {
	if width == 0 {
		return text
	}
	p := &Page{width: width}
	for line := range strings.SplitSeq(text, "\n") {
		if textWidth(line) <= width || strings.Contains(line, "\t") {
			p.lines = append(p.lines, line)
			continue
		}
		label := messageLabel.FindString(line)
		rest := line[len(label):]
		addPart := func(part string, isCommand bool) {
			if part = strings.TrimSpace(part); part == "" {
				return
			}
			tooWide := func(word string) bool { return textWidth(word) > p.widthAfter(len(label)) }
			if isCommand || slices.ContainsFunc(strings.Fields(part), tooWide) { // a long path or URL must stay whole too
				p.add(label + part)
			} else {
				p.Item(Plain.Of(label), Plain.Of(part))
			}
			label = pad("", len(label))
		}
		end := 0
		for _, span := range suggestedCommand.FindAllStringIndex(rest, -1) {
			addPart(rest[end:span[0]], false)
			addPart(rest[span[0]:span[1]], true)
			end = span[1]
		}
		addPart(rest[end:], false)
	}
	return strings.Join(p.lines, "\n")
}
