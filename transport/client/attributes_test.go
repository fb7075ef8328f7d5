package client

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// exposureRecorder keeps the attributes of the exposures that it accepts.
type exposureRecorder struct {
	declared []*hoistv1.DeclaredAttributes
	down     bool
	accepted []map[string]string
}

func (er *exposureRecorder) Record(_ context.Context, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	if er.down {
		return nil, connect.NewError(connect.CodeUnavailable, errors.New("down"))
	}
	for _, e := range r.GetExposures() {
		er.accepted = append(er.accepted, e.GetAttributes())
	}
	return &hoistv1.RecordEventsResponse{DeclaredAttributes: er.declared}, nil
}

func TestReporter_SendsOnlyAllowedAndDeclaredAttributes(t *testing.T) {
	declared := []*hoistv1.DeclaredAttributes{
		{Label: "experiment/x", Names: []string{"spend", "country", "beta", "tags", "long", "plan"}},
		{Label: "experiment/other", Names: []string{"email"}}}
	allowed := []string{"spend", "country", "beta", "tags", "long", "email"}
	for name, c := range map[string]struct {
		allowed []string
		sink    exposureRecorder
		want    map[string]string
	}{
		"no opt-in": {nil, exposureRecorder{declared: declared}, nil},
		"opt-in": {allowed, exposureRecorder{declared: declared}, map[string]string{
			"spend": "12.5", "country": "DE", "beta": "true", "long": strings.Repeat("x", 80),
		}},
		"released server": {allowed, exposureRecorder{}, map[string]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			p, expose := newTestReporter(t)
			p.allowed = c.allowed
			server := &Services{Events: &c.sink}
			buffer := []byte(`{"targetingKey":"ann","spend":12.5,"country":"DE","beta":true,"tags":["a"],"plan":"pro",` +
				`"email":"ann@example.com","long":"` + strings.Repeat("x", 999) + `"}`)
			var about evaluator.Context
			require.NoError(t, evaluator.ParseContext(buffer, &about))
			expose(&about)
			clear(buffer)
			c.sink.down = true
			require.Error(t, p.send(t.Context(), server))
			c.sink.down = false
			require.NoError(t, p.send(t.Context(), server))
			require.Equal(t, []map[string]string{c.want}, c.sink.accepted)
		})
	}
}

func TestOpen_RejectsInvalidExposureAttributes(t *testing.T) {
	for _, names := range [][]string{{""}, {"/plan/name"}, slices.Repeat([]string{"plan"}, maxExposureAttributes+1)} {
		_, err := Open(t.Context(), Config{OfflineFile: "missing", ExposureAttributes: names})
		require.ErrorContains(t, err, "Config.ExposureAttributes: invalid exposure attributes")
	}
}

func TestOpen_RejectsApplicationWithSeveralLines(t *testing.T) {
	_, err := Open(t.Context(), Config{Application: "shop\nadmin"})
	require.ErrorContains(t, err, `invalid Application "shop\nadmin": expected one line`)
}

func TestOpen_RejectsInvalidUnits(t *testing.T) {
	for _, names := range [][]string{{""}, slices.Repeat([]string{"account"}, maxUnits+1)} {
		_, err := Open(t.Context(), Config{OfflineFile: "missing", Units: names})
		require.ErrorContains(t, err, "invalid Config.Units")
	}
}

func TestOpen_NamesRemediesWithoutAddrOrOfflineFile(t *testing.T) {
	_, err := Open(t.Context(), Config{Addr: " ", StartEmpty: true})
	require.Regexp(t, "^invalid Config: .*Addr.*hoist dev.*OfflineFile", err)
	require.NotContains(t, err.Error(), "Replica")
}
