package unicode15

import (
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

func allCharacters() string {
	var text strings.Builder
	for r := range rune(unicode.MaxRune + 1) {
		text.WriteRune(r)
	}
	return text.String()
}

// The checksums are those of Go 1.26. If a later Go changes the result for an existing character, this package needs an exception.
func TestFunctions_GiveResultsOfUnicode15(t *testing.T) {
	all := allCharacters()
	lower, quoted := strings.Map(ToLower, all), Sprintf("%q", all)
	require.Equal(t, "270c0a49 b0af693f", checksum(lower)+" "+checksum(quoted))
}

func checksum(text string) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text))) }

func TestSprintf_EscapesNewerCharactersOnlyInQuotes(t *testing.T) {
	const newer = "é\U0001fae9"
	require.Equal(t, `"é\U0001fae9" ["\u1c89"] 007 `+newer, Sprintf("%q %q %03d %[1]s", newer, []string{"\u1c89"}, 7))
}
