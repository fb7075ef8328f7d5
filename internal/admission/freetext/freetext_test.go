package freetext

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestNormalize_Examples(t *testing.T) {
	line, lines := Format{MaxBytes: 12}, Format{MaxBytes: 12, Multiline: true}
	for _, c := range []struct {
		format     Format
		text, want string
	}{
		{line, " a  b ", " a  b "},
		{line, "\na\r\n\r\n  b \tc\n", "a b c"},
		{line, "\x1b[1m\u202e\xff\x00", "?[1m???"},
		{line, "123456789012", "123456789012"},
		{line, "123456789012\n", "123456789012"},
		{line, "1234567890123", "123456789…"},
		{line, "😀😀😀😀", "😀😀…"},
		{lines, "a\r\n\n\tb\rc", "a\n\n\tb c"},
	} {
		got, truncated := Normalize(c.text, c.format)
		require.Equal(t, c.want, got, "%q", c.text)
		require.Equal(t, strings.HasSuffix(c.want, "…"), truncated, "%q", c.text)
	}
}

func TestNormalize_IsValidAndIdempotent(t *testing.T) {
	pieces := []string{"a", " ", "\n", "\r", "\t", "\x00", "\x7f", "\u0085", "\u2028", "\u202e", "\xff", "\xf0\x9f", "é", "😀"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		text, format := "", Format{MaxBytes: 3 + random.IntN(20), Multiline: random.IntN(2) == 0}
		for range random.IntN(20) {
			text += pieces[random.IntN(len(pieces))]
		}
		once, _ := Normalize(text, format)
		require.Empty(t, model.CheckText("", once, format.MaxBytes), "%q", text)
		twice, _ := Normalize(once, format)
		require.Equal(t, once, twice, "%q", text)
	}
}

func TestRepairJSON_ChangesOnlyFreeText(t *testing.T) {
	got, changed := RepairJSON(
		[]byte(`{"key": "\ud83d", "reason": "a\ud83d", "write": {"comment": "b` + "\xff" + `"}, "value": {"reason": "\ud83d"}}`))
	require.True(t, changed)
	require.Equal(t, `{"key": "\ud83d", "reason": "a�", "write": {"comment": "b�"}, "value": {"reason": "\ud83d"}}`, string(got))
	for _, body := range []string{``, `{"reason": "\ud83d\ude00"}`, `{"reason": "a`, `{"key": "\ud83d"}`} {
		got, changed = RepairJSON([]byte(body))
		require.False(t, changed, body)
		require.Equal(t, body, string(got))
	}
}
