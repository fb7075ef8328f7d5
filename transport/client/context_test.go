package client

import (
	"bytes"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func TestContextFrom_ConvertsCommonTypes(t *testing.T) {
	type company struct {
		Plan string `json:"plan"`
	}
	about, err := ContextFrom(map[string]any{
		"targetingKey": "ann", "account": uint64(math.MaxUint64), "id": int64(1<<53 + 1), "age": int8(7), "roles": []string{"a"},
		"since": time.Date(2024, 1, 2, 0, 0, 0, 0, time.UTC), "company": &company{"pro"}, "value": evaluator.Bool(true),
	})
	require.NoError(t, err)
	require.Equal(t, "ann", about.TargetingKey)
	require.Equal(
		t,
		`{"account":18446744073709551615,"age":7,"company":{"plan":"pro"},"id":9007199254740993,"roles":["a"],`+ //nolint:testifylint // JSONEq rounds
			`"since":"2024-01-02T00:00:00Z","targetingKey":"ann","value":true}`,
		string(about.AppendCanonical(nil)),
	)

	numbered, err := ContextFrom(map[string]any{"targetingKey": 5})
	require.NoError(t, err)
	key, _ := numbered.Key("")
	require.Equal(t, "5", key)

	_, err = ContextFrom(map[string]any{"done": make(chan int)})
	require.ErrorContains(t, err, `attribute "done"`)
}

func TestWarnings_LogsEachFailureOnceUpToALimit(t *testing.T) {
	var log bytes.Buffer
	w := newWarnings(slog.New(slog.NewTextHandler(&log, nil)))
	for range 2 {
		for i := range maxWarnings + 10 {
			w.evaluationFailed(strconv.Itoa(i), evaluator.ErrorFlagNotFound, detailNotFound)
		}
	}
	require.Equal(t, maxWarnings, strings.Count(log.String(), "\n"))
	require.Zero(t, testing.AllocsPerRun(10, func() { w.evaluationFailed("1", evaluator.ErrorFlagNotFound, detailNotFound) }))

	w.since = w.since.Add(-repeatWarningsIn)
	w.evaluationFailed("1", evaluator.ErrorFlagNotFound, detailNotFound)
	require.Equal(t, 2, strings.Count(log.String(), "flag=1 "))
}
