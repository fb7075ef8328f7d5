package charset_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/charset"
)

func TestDecode_FollowsByteOrderMarkAndRepairsNothing(t *testing.T) {
	for name, c := range map[string]struct{ data, want string }{
		"empty":                    {"", ""},
		"UTF-8":                    {"zoë\ufffd", "zoë\ufffd"},
		"UTF-8 with a mark":        {"\ufeffzoë\ufffd", "zoë\ufffd"},
		"UTF-16LE":                 {"\xff\xfe\xeb\x00\x3d\xd8\x00\xde", "ë😀"},
		"UTF-16BE":                 {"\xfe\xff\x00\xeb\xd8\x3d\xde\x00", "ë😀"},
		"UTF-16 without a mark":    {"a\x00b\x00", "a\x00b\x00"},
		"Latin-1":                  {"zo\xeb", "zo\xeb"},
		"Latin-1 after a mark":     {"\ufeffzo\xeb", "zo\xeb"},
		"half of a surrogate pair": {"\xff\xfe\x3d\xd8a\x00", "\xff\xff\xffa"},
		"truncated UTF-16":         {"\xff\xfea\x00b", "a\xff\xff\xff"},
		"text that grows":          {"\xff\xfe" + strings.Repeat("\xac\x20", 5000), strings.Repeat("€", 5000)},
	} {
		t.Run(name, func(t *testing.T) {
			require.Equal(t, c.want, string(charset.Decode([]byte(c.data))))
			streamed, err := io.ReadAll(charset.NewReader(iotest.OneByteReader(strings.NewReader(c.data))))
			require.NoError(t, err)
			require.Equal(t, c.want, string(streamed))
		})
	}
}
