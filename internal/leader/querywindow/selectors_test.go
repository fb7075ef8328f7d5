package querywindow_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/querywindow"
)

func TestOf_FindsEndOfWindow(t *testing.T) {
	for query, want := range map[string]string{ // length, delay, and whether it can be shortened
		`rate(e{code=~"[45].."}[300])`: "5m0s 0s true",
		`rate(e[15s] offset 30s)`:      "45s 30s false",
		`sum by (a) (rate(e{v="{{args.cohort}}"}[1m] offset 1m)) / on (a) sum(rate(r[1m] offset 60)) or vector(0)`: "2m0s 1m0s false",

		`rate(e[5m]) / rate(e[5m] offset 1d)`:            "5m0s 0s true",
		`queue / avg_over_time(queue[1h] offset 1d)`:     "1h0m0s 0s true",
		`avg_over_time(rate(e[1m])[5m:] offset 2m)`:      "8m0s 2m0s false",
		`job:errors:ratio5m offset 1m`:                   "6m0s 1m0s false",
		`queue offset 1m > 1e3`:                          "1m0s 1m0s false",
		`rate(e{path="offset 1m"}[5m]) # offset 1m`:      "5m0s 0s true",
		`?from={{time.unix - 45s}}&to={{time.unix-15s}}`: "45s 15s false",
		`?from={{time.unix - 45s}}`:                      "45s 0s true",

		`?from={{time.unix - 1m}}&to={{time.unix}}&baseline={{time.unix - 1h}}`: "1m0s 0s true",
	} {
		m := &model.Metric{Prometheus: &model.Prometheus{Query: query}}
		if query[0] == '?' {
			m = &model.Metric{Web: &model.Web{Path: query}}
		}
		w := querywindow.Of(nil, m)
		assert.Equal(t, want, fmt.Sprint(w.Length, w.Delay, w.CanShorten()), query)
	}
}

func TestIncreaseAsRate_KeepsStrings(t *testing.T) {
	assert.Equal(t, `sum((rate(e{c=~"(5)[0]"}[1m]) * 60)) + x{a="increase(e[1m])"}`,
		querywindow.IncreaseAsRate(`sum(increase(e{c=~"(5)[0]"}[1m])) + x{a="increase(e[1m])"}`))
}
