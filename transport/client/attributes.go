package client

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	maxExposureAttributes = 32
	maxUnits              = 32
	// maxAttributeBytes is above the server's limit, so that the server still reports a value that was cut.
	maxAttributeBytes = 80
)

func checkExposureAttributes(names []string) error {
	if len(names) > maxExposureAttributes || slices.ContainsFunc(names, func(name string) bool { return name == "" || name[0] == '/' }) {
		return fmt.Errorf("invalid exposure attributes %q: expected at most %d names of top-level context attributes",
			names, maxExposureAttributes)
	}
	return nil
}

// allowedAttributes returns copies of the context's attributes that the application has allowed, or nil. Lists and objects are omitted.
func (rep *Reporter) allowedAttributes(evalContext *evaluator.Context) (values map[string]string) {
	if len(rep.allowed) == 0 {
		return nil
	}
	for _, a := range evalContext.Attributes {
		if !slices.Contains(rep.allowed, a.Name) {
			continue
		}
		var text string
		switch a.Value.Kind() {
		case evaluator.KindString:
			text = a.Value.AsString()
		case evaluator.KindNumber, evaluator.KindBool:
			text = string(a.Value.AppendJSON(nil))
		default:
			continue
		}
		if values == nil {
			values = map[string]string{}
		}
		values[sendable(a.Name)] = sendable(text[:min(len(text), maxAttributeBytes)])
	}
	return values
}

func hasAttributes(batch *hoistv1.RecordEventsRequest) bool {
	return slices.ContainsFunc(batch.GetExposures(), func(e *hoistv1.ExposureEvent) bool { return len(e.GetAttributes()) > 0 })
}

// keepDeclared removes the attributes that an exposure's experiment does not declare.
func keepDeclared(batch *hoistv1.RecordEventsRequest, declared []*hoistv1.DeclaredAttributes) {
	byLabel := map[string][]string{}
	for _, d := range declared {
		byLabel[d.GetLabel()] = d.GetNames()
	}
	for _, e := range batch.GetExposures() {
		maps.DeleteFunc(e.GetAttributes(), func(name, _ string) bool { return !slices.Contains(byLabel[e.GetLabel()], name) })
	}
}

// record sends a batch. If its exposures have attributes, it first sends an empty batch to learn which of them are declared.
func (rep *Reporter) record(
	ctx context.Context, server *Services, batch *hoistv1.RecordEventsRequest,
) (*hoistv1.RecordEventsResponse, error) {
	if hasAttributes(batch) {
		response, err := server.Events.Record(ctx, &hoistv1.RecordEventsRequest{})
		if err != nil {
			return nil, err
		}
		keepDeclared(batch, response.GetDeclaredAttributes())
	}
	batch.SentAt = timestamppb.Now()
	return server.Events.Record(ctx, batch)
}
