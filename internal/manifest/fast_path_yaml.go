package manifest

import (
	"bytes"
	"slices"
)

// plainReader converts a simple subset of YAML to JSON: block mappings and lists, single-line flow collections, plain words, integers, and
// quoted strings without escapes. Its methods return false for anything else, without an error message.
type plainReader struct {
	rest   []byte   // unread input
	indent int      // column of the next key or dash; -1 at the end
	json   []byte   // output so far
	names  [][]byte // keys of the open mappings
}

// maxPlainNames limits the keys of a mapping, because the duplicate check is quadratic.
const maxPlainNames = 64

// readItem converts one list item. The result is valid until the next call.
func (r *plainReader) readItem(text []byte) ([]byte, bool) {
	r.rest, r.json, r.names = text, r.json[:0], r.names[:0]
	r.nextLine()
	ok := r.readElement(0)
	return r.json, ok && r.indent < 0
}

func hasDash(text []byte) bool   { return len(text) > 1 && text[0] == '-' && text[1] == ' ' }
func endOfLine(text []byte) bool { return len(text) == 0 || text[0] == '\n' || text[0] == '#' }
func startsWithSeparator(text []byte) bool {
	return len(text) > 0 && (text[0] == ' ' || text[0] == '\n')
}

// skipSpaces skips spaces and counts them.
func (r *plainReader) skipSpaces() (n int) {
	for n < len(r.rest) && r.rest[n] == ' ' {
		n++
	}
	r.rest = r.rest[n:]
	return n
}

// nextLine skips line breaks, comments and indentation.
func (r *plainReader) nextLine() {
	for len(r.rest) > 0 {
		r.indent = r.skipSpaces()
		if !endOfLine(r.rest) {
			return
		}
		_, r.rest, _ = bytes.Cut(r.rest, []byte("\n"))
	}
	r.indent = -1
}

// readList reads the elements of a block list.
func (r *plainReader) readList(depth int) bool {
	indent := r.indent
	for before := byte('['); r.indent == indent && hasDash(r.rest); before = ',' {
		r.json = append(r.json, before)
		if !r.readElement(depth + 1) {
			return false
		}
	}
	r.json = append(r.json, ']')
	return r.indent <= indent
}

// readElement reads a dash and the value that starts on its line.
func (r *plainReader) readElement(depth int) bool {
	r.rest = r.rest[1:]
	r.indent += 1 + r.skipSpaces()
	if hasDash(r.rest) {
		return depth < maxDepth && r.readList(depth)
	}
	if nameAt(r.rest) != nil {
		return r.readMapping(depth)
	}
	return r.restOfLine(depth)
}

// readMapping reads the fields of a block mapping.
func (r *plainReader) readMapping(depth int) bool {
	indent, outer := r.indent, len(r.names)
	for before := byte('{'); r.indent == indent; before = ',' {
		r.json = append(r.json, before)
		if depth > maxDepth || !r.readName(outer) || !r.readFieldValue(indent, depth+1) {
			return false
		}
	}
	r.json, r.names = append(r.json, '}'), r.names[:outer]
	return r.indent < indent
}

// readFieldValue reads the value of a key, on the same line or below. A list may have the same indentation as the key.
func (r *plainReader) readFieldValue(indent, depth int) bool {
	if !endOfLine(r.rest) {
		return r.restOfLine(depth)
	}
	if r.nextLine(); hasDash(r.rest) {
		return r.indent >= indent && r.readList(depth)
	}
	return r.indent > indent && r.readMapping(depth)
}

// nameAt returns the key at the start of text, or nil.
func nameAt(text []byte) []byte {
	const longest = 128 // YAML limits the lookahead for a colon
	for i, c := range text[:min(len(text), longest)] {
		switch {
		case isLetter(c), i > 0 && (isDigit(c) || c == '_' || c == '-' || c == '.' || c == '/'):
		case i > 0 && c == ':' && startsWithSeparator(text[i+1:]):
			return text[:i]
		default:
			return nil
		}
	}
	return nil
}

// readName reads a key and its colon. The first outer entries of r.names belong to enclosing mappings.
func (r *plainReader) readName(outer int) bool {
	name, own := nameAt(r.rest), r.names[outer:]
	if name == nil || !isText(name) || len(own) == maxPlainNames ||
		slices.ContainsFunc(own, func(other []byte) bool { return bytes.Equal(other, name) }) {
		return false
	}
	r.appendQuoted(name)
	r.rest, r.names, r.json = r.rest[len(name)+1:], append(r.names, name), append(r.json, ':')
	r.skipSpaces()
	return true
}

// restOfLine reads a value that only a comment may follow on its line.
func (r *plainReader) restOfLine(depth int) bool {
	if !r.readValue(depth, false) || len(r.rest) > 0 && !startsWithSeparator(r.rest) {
		return false
	}
	if r.skipSpaces(); !endOfLine(r.rest) {
		return false
	}
	r.nextLine()
	return true
}

// readValue reads a YAML scalar or flow collection that ends on the current line.
func (r *plainReader) readValue(depth int, inBrackets bool) bool {
	switch {
	case depth > maxDepth || len(r.rest) == 0:
		return false
	case r.copyDelimiter('['):
		return r.readFlowCollection(']', depth)
	case r.copyDelimiter('{'):
		return r.readFlowCollection('}', depth)
	case r.rest[0] == '"' || r.rest[0] == '\'':
		text, rest, closed := bytes.Cut(r.rest[1:], r.rest[:1])
		r.appendQuoted(text)
		r.rest = rest
		return closed && !slices.ContainsFunc(text, needsEscape)
	}
	return r.readWord(inBrackets)
}

// copyDelimiter copies the next byte to the output if it is sign, a delimiter that YAML and JSON share.
func (r *plainReader) copyDelimiter(sign byte) bool {
	if len(r.rest) == 0 || r.rest[0] != sign {
		return false
	}
	r.rest, r.json = r.rest[1:], append(r.json, sign)
	return true
}

// readFlowCollection reads a list or mapping up to its closing bracket.
func (r *plainReader) readFlowCollection(closing byte, depth int) bool {
	outer := len(r.names)
	if r.skipSpaces(); r.copyDelimiter(closing) {
		return true
	}
	for more := true; more; more = r.copyDelimiter(',') {
		if r.skipSpaces(); closing == '}' && !r.readName(outer) || !r.readValue(depth+1, true) {
			return false
		}
		r.skipSpaces()
	}
	r.names = r.names[:outer]
	return r.copyDelimiter(closing)
}

// readWord reads an unquoted value. It stops at any potentially special character, and the caller fails if a value cannot end there.
func (r *plainReader) readWord(inBrackets bool) bool {
	end := 0
	for ; end < len(r.rest); end++ {
		c := r.rest[end]
		if needsEscape(c) || c == '#' || c == ':' && (end+1 == len(r.rest) || startsWithSeparator(r.rest[end+1:])) ||
			inBrackets && (c == ',' || c == '[' || c == ']' || c == '{' || c == '}' || c == ':' || c == '?') {
			break
		}
	}
	word := bytes.TrimRight(r.rest[:end], " ")
	r.rest = r.rest[len(word):]
	switch {
	case len(word) == 0:
		return false
	case string(word) == "true" || string(word) == "false" || wholeNumber(word):
		r.json = append(r.json, word...)
		return true
	}
	r.appendQuoted(word)
	return isText(word)
}

func (r *plainReader) appendQuoted(text []byte) {
	r.json = append(append(append(r.json, '"'), text...), '"')
}

func isLetter(c byte) bool    { return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' }
func isDigit(c byte) bool     { return c >= '0' && c <= '9' }
func needsEscape(c byte) bool { return c < ' ' || c == '"' || c == '\\' }

func wholeNumber(word []byte) bool {
	const longest = 15 // digits that a float64 always holds exactly
	return len(word) <= longest && (word[0] != '0' || len(word) == 1) &&
		!slices.ContainsFunc(word, func(c byte) bool { return !isDigit(c) })
}

// isText reports whether an unquoted word is certainly a string. Versions, dates and UUIDs are, although they start with a digit.
func isText(word []byte) bool {
	switch string(word) {
	case "true", "True", "TRUE", "false", "False", "FALSE", "null", "Null", "NULL":
		return false
	}
	if isDigit(word[0]) {
		return bytes.Count(word, []byte(".")) > 1 || bytes.Count(word, []byte("-")) > 1
	}
	return isLetter(word[0])
}
