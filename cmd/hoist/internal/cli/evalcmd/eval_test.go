package evalcmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

func TestParsePair_InfersAndForcesTypes(t *testing.T) {
	for pair, want := range map[string]string{
		"a=text":               `"text"`,
		"a=5":                  `5`,
		"a=true":               `true`,
		"a=3.0.1":              `"3.0.1"`,
		`a=["x","y"]`:          `["x","y"]`,
		"a=null":               `null`,
		"a:string=5":           `"5"`,
		"a:number=5":           `5`,
		"a=":                   `""`,
		"targetingKey=42":      `"42"`,
		"urn:x=1":              `1`,
		"a=k=v":                `"k=v"`,
		"rox.distinct_id=true": `true`,
	} {
		_, value, err := parsePair(pair)
		require.NoError(t, err, pair)
		data, err := output.MessageJSON(value)
		require.NoError(t, err)
		require.Equal(t, want, string(data), pair)
	}
	for _, bad := range []string{"a", "=1", "a:number=x", "a:boolean=1", "a:json={"} {
		_, _, err := parsePair(bad)
		require.Error(t, err, bad)
	}
}
