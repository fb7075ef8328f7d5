package pattern

import (
	"regexp/syntax"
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
		text := `\p{` + name + `}`
		_, err := Parse(text)
		if err == nil {
			accepted++
		}
		if unicode.Version == "15.0.0" {
			_, want := syntax.Parse(text, syntax.Perl)
			require.Equal(t, want, err)
		}
	}
	require.Equal(t, 117, accepted)
}
