package provider

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestFindEndedKeys_RecognizesExpiriesOfAllStateVersions(t *testing.T) {
	declared, stored := &evaluator.Segment{Key: "s", Include: []string{"acme"}}, &evaluator.Segment{Key: "s"}
	for verb, want := range map[string][]string{"segment.expire": {"acme"}, "schedule.move": {"acme"}, "segment.put": nil} {
		history := func(context.Context, *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error) {
			return &hoistv1.HistoryResponse{Versions: []*hoistv1.Version{
				{Revision: 2, Verb: verb, Record: stored.Canonical()}, {Revision: 1, Record: declared.Canonical()},
			}}, nil
		}
		ended, err := findEndedKeys(t.Context(), history, document{}, 2, declared, stored)
		require.NoError(t, err)
		require.Equal(t, want, ended.Keys(), verb)
	}
}
