package main

import (
	"testing"
	"time"
)

func TestVerdict_NeedsMoreThanNoise(t *testing.T) {
	const grows = "grows faster than its job"
	server := func(ms time.Duration, mb float64) cost {
		return cost{server: ms * time.Millisecond, allocated: mb * 1e6}
	}
	for name, c := range map[string]struct {
		row          row
		small, large cost
		want         string
	}{
		"constant":                    {row{job: one}, server(4, 1), server(5, 1), ""},
		"one object pays for all":     {row{job: one}, server(4, 1), server(25, 9), grows},
		"noisy time":                  {row{job: one}, server(4, 1), server(25, 1), ""},
		"scan without allocations":    {row{job: one}, server(4, 1), server(40, 1), grows},
		"too cheap to matter":         {row{job: one}, server(1, 1), server(6, 9), ""},
		"linear":                      {row{job: all}, server(40, 10), server(450, 100), ""},
		"quadratic":                   {row{job: all}, server(9, 10), server(300, 400), grows},
		"slow":                        {row{job: all}, server(250, 10), server(2500, 100), "takes far over 1s"},
		"slow, within a higher limit": {row{job: all, limit: 2 * time.Second}, server(250, 10), server(2500, 100), ""},
	} {
		if got := c.row.verdict(c.small, c.large, 10); got != c.want {
			t.Errorf("%s: got %q, expected %q", name, got, c.want)
		}
	}
}
