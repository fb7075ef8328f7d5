package message

import (
	"strconv"
	"strings"
)

// Counted returns a number with its noun, in the plural unless the number is 1.
func Counted[N int | int32 | int64 | uint32 | uint64](n N, noun string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case strings.HasSuffix(noun, "ch"):
		return strconv.FormatInt(int64(n), 10) + " " + noun + "es"
	}
	return strconv.FormatInt(int64(n), 10) + " " + noun + "s"
}
