package output

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/internal/format/shellword"
)

// Ago words a past time relative to now, such as "2 h ago". After 30 days it returns the date.
func Ago(t *timestamppb.Timestamp, now time.Time) string {
	const day = 24 * time.Hour
	switch age := now.Sub(t.AsTime()); {
	case age < time.Minute:
		return "just now"
	case age < time.Hour:
		return fmt.Sprintf("%d min ago", age/time.Minute)
	case age < day:
		return fmt.Sprintf("%d h ago", age/time.Hour)
	case age < 30*day:
		return message.Counted(int(age/day), "day") + " ago"
	}
	return t.AsTime().Local().Format("on 2 Jan 2006")
}

// Count returns a number with thousands separators and its noun, such as "48,210 evaluations".
func Count(n int, noun string) string {
	digits, counted, _ := strings.Cut(message.Counted(n, noun), " ")
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits + " " + counted
}

// Enumerate returns "a, b and c". It names at most limit items, and counts the others.
func Enumerate(items []string, limit int) string {
	switch {
	case len(items) > limit:
		return fmt.Sprintf("%s and %d more", strings.Join(items[:limit], ", "), len(items)-limit)
	case len(items) < 2:
		return strings.Join(items, "")
	}
	return strings.Join(items[:len(items)-1], ", ") + " and " + items[len(items)-1]
}

// Literal formats a flag value for a sentence. Unlike Value, it quotes a string.
func Literal(v *structpb.Value) string {
	if text, ok := v.GetKind().(*structpb.Value_StringValue); ok {
		return strconv.Quote(text.StringValue)
	}
	if v == nil {
		return "the caller's default"
	}
	return Value(v)
}

// ShellWord returns word in a form that a POSIX shell reads as one word.
func ShellWord(word string) string { return shellword.Quote(word) }
