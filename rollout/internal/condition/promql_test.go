package condition

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReturnsScalar(t *testing.T) {
	for query, want := range map[string]bool{
		"1": true, "100 / 2": true, "1e3": true, "0x1F + Inf": true, "(1 > bool 2)": true, "time() - 5": true, "2 * pi()": true,
		`scalar(sum(rate(a{b=")"}[5m]))) / 60`: true, "SCALAR (x)": true, "scalar(a": true,
		"a": false, "sum(a)": false, "vector(1)": false, "scalar(a) * b": false, `{__name__="a"}`: false,
		`scalar(a{b="\")"}) * 2`: true, `scalar(a{b=')'}) * 2`: true, "scalar(a{b=`)\\`}) * 2": true, "scalar(a{b=`\\`}) * c": false,
		"scalar(sum(a) * b)": true, "my_scalar(a)": false, "a1": false, "": false,
	} {
		require.Equal(t, want, ReturnsScalar(query), query)
	}
}

// PromQL's sum accepts only a vector.
func TestErrorRatio_SumsOnlyVectors(t *testing.T) {
	require.Equal(t, "(sum(e\n) or vector(0)) / (sum(t\n)\n)", ErrorRatio("e", "t"))
	require.Equal(t, "(sum(vector(scalar(e)\n)\n) or vector(0)) / (100\n)", ErrorRatio("scalar(e)", "100"))
}
