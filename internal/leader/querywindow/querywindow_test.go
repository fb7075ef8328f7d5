package querywindow

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func windowOfQuery(query string) Window {
	return Of(nil, &model.Metric{Prometheus: &model.Prometheus{Query: query}})
}

func TestOf_ReadsWindowFromNameOfRecordingRule(t *testing.T) {
	for query, want := range map[string]time.Duration{
		"job:errors:ratio1m":            time.Minute,
		"job:http_5xx:rate30s_sum":      30 * time.Second,
		"job:errors:ratio1h":            longestNamedWindow,
		`job:errors:ratio{host="a:1m"}`: presumedWindow,
		"rate(job:errors:sum1m[2m])":    3 * time.Minute,
	} {
		assert.Equal(t, want, windowOfQuery(query).PresumedLength(), query)
	}
}

func TestOf_DistinguishesAveragesFromCounts(t *testing.T) {
	for query, want := range map[string]bool{
		"sum(rate(errors[5m]))":                         true,
		"increase(errors[5m]) / increase(requests[5m])": true,
		"increase(errors[5m]) / 60":                     false,
		"max_over_time(latency[5m])":                    false,
	} {
		assert.Equal(t, want, windowOfQuery(query).IsAverage, query)
	}
}
