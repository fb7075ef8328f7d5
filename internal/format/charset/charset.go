// Package charset turns the bytes of a file into UTF-8. A byte order mark selects UTF-16, which Windows tools write, and is removed.
//
// Nothing is repaired: what is invalid in the file is invalid UTF-8 in the result, so that the parser of the format can reject it and name
// the line.
package charset

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the text of a file. The result may share memory with data.
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(newDecoder(), data) // the decoder accepts every input
	if bytes.HasSuffix(data, text) {                  // nothing was converted, so a large file need not be held twice
		return data[len(data)-len(text):]
	}
	return text
}

// NewReader is [Decode] for a stream.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, newDecoder()) }

type decoder struct{ transform.Transformer }

func newDecoder() decoder { return decoder{unicode.BOMOverride(transform.Nop)} }

// Transform makes U+FFFD invalid in converted text, because the UTF-16 decoder writes it for half of a character.
func (d decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	written, read, err = d.Transformer.Transform(dst, src, atEOF)
	if text := dst[:written]; !bytes.HasSuffix(src[:read], text) {
		copy(text, bytes.ReplaceAll(text, []byte("\ufffd"), []byte("\xff\xff\xff")))
	}
	return written, read, err
}
