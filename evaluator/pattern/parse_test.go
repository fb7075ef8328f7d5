package pattern

import (
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

func TestParse_AcceptsSameClassesWithEveryGo(t *testing.T) {
	for text, want := range map[string]string{
		`\p{Greek}\p{han}\pL\p{Uppercase_Letter}`: "",
		`\Q\p{Garay}\E`:        "",
		`[\\p{Garay}]`:         "",
		`\p{Garay}`:            "invalid character class range: `\\p{Garay}`",
		`(a[\P{^old italic}])`: "invalid character class range: `\\P{^old italic}`",
		`\Qa\E\p{SignWriting}`: "invalid character class range: `\\p{SignWriting}`",
		`a**\p{Old_Italic}`:    "invalid nested repetition operator: `**`",
	} {
		if _, err := Parse(text); want == "" {
			require.NoError(t, err, text)
		} else {
			require.EqualError(t, err, "error parsing regexp: "+want)
		}
	}
}

func TestParse_AcceptsScriptsOfGo126(t *testing.T) {
	accepted := 0
	for name := range unicode.Scripts {
		if _, err := Parse(`\p{` + name + `}`); err == nil {
			accepted++
		}
	}
	require.Equal(t, 117, accepted)
}
