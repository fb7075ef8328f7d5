package evaluator

import (
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/hoistflags/hoist/evaluator/unicode15"
)

// stackText returns a string that aliases b, so that a stack buffer can be compared without allocating. The string must not outlive b.
func stackText(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// appendNumberText writes a number as `coerce` reads it: integers in base 10, others in the shortest form that
// reads back as the same float64.
func appendNumberText(dst []byte, f float64) []byte {
	if f == math.Trunc(f) && math.Abs(f) <= maxSafeInteger {
		return strconv.AppendInt(dst, int64(f), 10)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, 64)
}

// coercedText returns the string representation of a number or boolean.
func coercedText(kind ValueKind, num float64, buf *[numberBufferSize]byte) string {
	if kind == KindBool {
		return boolText(num != 0)
	}
	return stackText(appendNumberText(buf[:0], num))
}

// Short strings are lower-cased in a small stack buffer, and strings of up to 4 KiB in a large one. The large buffer is kept off the
// common path because it must be zeroed.
const (
	foldBufferSize      = 192
	largeFoldBufferSize = 3 * (4 << 10) / 2 // lower-casing grows a string by at most half: Ⱥ to ⱥ
)

// isLower reports whether s is plain ASCII without upper-case letters: its own lower-case form.
func isLower(s string) bool {
	for i := 0; i < len(s); i++ {
		if c := s[i]; c >= utf8.RuneSelf || (c >= 'A' && c <= 'Z') {
			return false
		}
	}
	return true
}

// lowerText returns the form of s that ignoreCase compares.
func lowerText(s string) string { return strings.Map(unicode15.ToLower, s) }

// appendLower appends lowerText(s) without allocating for it.
func appendLower(dst []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c >= utf8.RuneSelf {
			for _, r := range s[i:] {
				dst = utf8.AppendRune(dst, unicode15.ToLower(r))
			}
			return dst
		}
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}
