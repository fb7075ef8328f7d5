package surrogate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRepair_ReplacesOnlyUnpairedSurrogates(t *testing.T) {
	for in, want := range map[string]string{
		`{"name":"Ann \ud83d","id":12345678901234567890}`: "{\"name\":\"Ann \ufffd\",\"id\":12345678901234567890}",
		`["\uDE00\ud83d\ude00"]`:                          "[\"\ufffd\U0001F600\"]",
		`["\\ud83d"]`:                                     `["\\ud83d"]`,
		`{"a":"\ud83d","a":1}`:                            `{"a":"\ud83d","a":1}`,
		"[\"\\ud83d\xff\"]":                               "[\"\\ud83d\xff\"]",
	} {
		require.Equal(t, want, string(Repair([]byte(in))), in)
	}
}
