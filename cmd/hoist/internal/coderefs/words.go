package coderefs

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"unicode/utf8"

	"github.com/hoistflags/hoist/internal/format/charset"
)

const (
	sniffLength   = 8000 // the bytes at the start of a file that show whether it is text
	maxWordLength = 1024 // a longer run of characters is split
	contextLength = 256  // the bytes before a word in which a declaration is recognized
)

// content is what a file holds.
type content int

const (
	textContent content = iota
	binaryContent
	lfsPointer // Git LFS has not downloaded the file
)

// word is a run of characters in a file. Its slices are valid only during the call that receives it.
type word struct {
	text   []byte
	before []byte // the preceding text, across lines
	after  byte   // 0 at the end of the file
	line   int
}

// previous returns the nth byte before the word, or 0.
func (w word) previous(n int) byte {
	if len(w.before) < n {
		return 0
	}
	return w.before[len(w.before)-n]
}

// alphabet holds the bytes that words consist of.
type alphabet [256]bool

func newAlphabet(punctuation string, nonASCII bool) (a alphabet) {
	for c := range a {
		a[c] = 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || nonASCII && c >= utf8.RuneSelf
	}
	for _, c := range []byte(punctuation) {
		a[c] = true
	}
	return a
}

var keyAlphabet, identifierAlphabet = newAlphabet("-._", false), newAlphabet("_", true)

// readWords streams a text file in any ASCII-compatible encoding or in UTF-16 with a byte order mark, and calls visit for each word.
func readWords(name string, letters *alphabet, visit func(word)) (content, error) {
	file, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // it was only read
	text := bufio.NewReaderSize(charset.NewReader(file), sniffLength)
	head, err := text.Peek(sniffLength)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if kind := classify(head); kind != textContent {
		return kind, nil
	}
	recent := make([]byte, 0, 4*maxWordLength) // ends with the current word
	var last byte
	for length, line := 0, 1; ; {
		c, err := text.ReadByte()
		if err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if length > 0 && (!letters[c] || length == maxWordLength) {
			start := len(recent) - length
			visit(word{recent[start:], recent[max(start-contextLength, 0):start], c, line})
			length = 0
		}
		if err != nil {
			return textContent, nil
		}
		if len(recent) == cap(recent) {
			recent = append(recent[:0], recent[len(recent)-length-contextLength:]...)
		}
		if recent = append(recent, c); letters[c] {
			length++
		} else if c == '\r' || c == '\n' && last != '\r' {
			line++
		}
		last = c
	}
}

// classify treats a file as binary if its start has both a NUL byte and another control character.
func classify(head []byte) content {
	isControl := func(c rune) bool { return c > 0 && c < '\t' || c > '\r' && c < ' ' }
	switch {
	case bytes.HasPrefix(head, []byte("version https://git-lfs.github.com/spec/")):
		return lfsPointer
	case bytes.IndexByte(head, 0) >= 0 && bytes.ContainsFunc(head, isControl):
		return binaryContent
	}
	return textContent
}
