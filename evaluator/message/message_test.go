package message

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func withEdits(t *testing.T, rows ...edit) {
	for _, e := range rows {
		storedFormats[e.current] = e.stored
		t.Cleanup(func() { delete(storedFormats, e.current) })
	}
}

func TestFormat_KeepsTheStoredWording(t *testing.T) {
	withEdits(t, edit{"variant %[2]q not found in %[1]s; it has %[3]d", "%s lacks %q"},
		edit{"flag %q", "the flag %q"}, edit{"at most 5 %", "5 % only"})

	text := Format("variant %[2]q not found in %[1]s; it has %[3]d", Format("flag %q", "f"), "flag %q", 2)
	require.Equal(t, Text{Current: `variant "flag %q" not found in flag "f"; it has 2`, Stored: `the flag "f" lacks "flag %q"`}, text)
	require.Equal(t, text.Stored, fmt.Sprint(text))
	require.Equal(t, Text{Current: "at most 5 %", Stored: "5 % only"}, Of("at most 5 %"))
	require.Equal(t, Text{Current: "not edited: 1", Stored: "not edited: 1"}, Format("not edited: %d", 1))
}

func TestRecall_IgnoresAnOverwrittenField(t *testing.T) {
	var holder struct{ Origin }
	field := Attach(&holder, Text{Current: "new", Stored: "old"})
	require.Equal(t, Text{Current: "new", Stored: "old"}, Recall(&holder, field))
	require.Equal(t, Text{Current: "other", Stored: "other"}, Recall(&holder, "other"))
}

func TestEditRewording_ReplacesWholeMessages(t *testing.T) {
	r, ok := edit{"%[2]s controlled %[1]q at 5 %% for $1", "the seat %q belonged to %s"}.rewording()
	require.True(t, ok)
	for stored, shown := range map[string]string{
		`the seat "default" belonged to r-1`:                 `r-1 controlled "default" at 5 % for $1`,
		`CONFLICT: the seat "a b" belonged to r-1; end that`: `CONFLICT: r-1 controlled "a b" at 5 % for $1; end that`,
		`I think the seat "x" belonged to me`:                `I think the seat "x" belonged to me`,
	} {
		require.Equal(t, shown, r.stored.ReplaceAllString(stored, r.current))
	}
	for _, e := range []edit{
		{"%s equals %s", "%s is %s"},
		{"the sum is %[2]s", "the weights sum to %d"},
		{"it has ended; retry", "it has ended"},
	} {
		_, ok := e.rewording()
		require.False(t, ok, e.current)
	}
}
