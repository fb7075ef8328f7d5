package output

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/internal/format/shellword"
)

var ageFormats = []humanize.RelTimeMagnitude{
	{D: time.Minute, Format: "just now"},
	{D: time.Hour, Format: "%d min ago", DivBy: time.Minute},
	{D: humanize.Day, Format: "%d h ago", DivBy: time.Hour},
	{D: 2 * humanize.Day, Format: "1 day ago"},
	{D: humanize.Month, Format: "%d days ago", DivBy: humanize.Day},
}

// Ago words a past time relative to now, such as "2 h ago". After 30 days it returns the date.
func Ago(t *timestamppb.Timestamp, now time.Time) string {
	age := max(now.Sub(t.AsTime()), 0) // the server's clock may be ahead
	if age >= humanize.Month {
		return t.AsTime().Local().Format("on 2 Jan 2006")
	}
	return humanize.CustomRelTime(now.Add(-age), now, "", "", ageFormats)
}

// Count returns a number with thousands separators and its noun, such as "48,210 evaluations".
func Count(n int, noun string) string { return english.Plural(n, noun, "") }

// Enumerate returns "a, b and c". It names at most limit items, and counts the others.
func Enumerate(items []string, limit int) string {
	if len(items) > limit {
		return fmt.Sprintf("%s and %d more", strings.Join(items[:limit], ", "), len(items)-limit)
	}
	return english.WordSeries(items, "and")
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
