package condition

import (
	"fmt"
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

func TestHasDefault(t *testing.T) {
	const e, r = `sum by (a) (rate(errors{code=~"5..|)", v="{{args.cohort}}"}[5m]))`, `sum(rate({__name__="requests"}[5m] offset 1m))`
	for query, want := range map[string]bool{
		"(" + e + " / " + r + ") or vector(0)":                            true,
		e + " / " + r + " OR on() vector(1) # healthy":                    true,
		"100 * (1 - (" + e + " / " + r + " or vector(0)))":                true,
		"scalar(" + e + " / " + r + " or vector(0))":                      true,
		"(" + e + " or vector(0)) / clamp_min(" + r + " or vector(0), 1)": true,
		"(" + e + " / " + r + ") default 0":                               true,
		e + " / (" + r + " > 0) or vector(0)":                             true,
		"vector(1)":                                                       false,

		e + " / " + r:                                                  false,
		"(" + e + " or vector(0)) / " + r:                              false,
		e + " / (" + r + " or vector(1))":                              false,
		"(" + e + " or 0 * " + r + ") / " + r:                          false,
		"(" + e + " or vector(0)) / ((" + r + " or vector(0)) >= 100)": false,
		`up{job="a or vector(0)"} # or vector(0)`:                      false,
		"histogram_quantile(0.99, " + e + ")":                          false,
		"scalar(up)":                                                   false,
		ErrorRatio(e, r):                                               false,
		"sum(":                                                         false,
	} {
		require.Equal(t, want, HasDefault(query), query)
	}
}

func TestDefaults(t *testing.T) {
	for query, want := range map[string]string{
		`(sum(increase(a{code=~"5..|)", b!='}'}[5m])) or vector(0)) / (sum(increase(t{c="d"}[5m])) >= 100)`: "[[[{a [code b]}]]]",
		`(sum by (v) (rate(a[{{window}}] offset 1m)) OR on() vector(0)) / t`:                                "[[[{a []}]]]",
		`(sum(a) by (v) or 0 * sum(t)) / sum(t)`:                                                            "[[[{a []}]]]",
		`(sum({__name__="a", b=""}) default 0) / t`:                                                         "[[[{a []}]]]",
		`((a and b >= 5 unless c) or d{e="f"} or (t * 0)) / t`:                                              "[[[{a []} {b []}] [{d [e]}]]]",
		`clamp_max(a or vector(0), 1) + (b or vector(0))`:                                                   "[[[{a []}]] [[{b []}]]]",
		"(a{ # b=\"c\"\n d=\"e\"} or vector(0)) / t":                                                        "[[[{a [d]}]]]",
		`(sum(a or b) or vector(0)) / t`:                                                                    "[[[]]]",
		`({__name__=~"a.*"} or vector(0)) / t`:                                                              "[[[]]]",
		ErrorRatio("a # of all pods", "t"):                                                                  "[[[{a []}]]]",
		ErrorRatio("a "+OptionalMark, "t"):                                                                  "[]",
		`a / (t or vector(1))`:                                                                              "[]",
		`a{b="c or vector(0)"} / t # or vector(0)`:                                                          "[]",
		") or (": "[]", "or": "[]", "": "[]",
	} {
		require.Equal(t, want, fmt.Sprint(Defaults(query)), query)
	}
}
