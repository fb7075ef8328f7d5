package transport_test

import (
	"bytes"
	"encoding/json"
	"net/http"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/structpb"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// evaluationResult is the part of an evaluation result that every protocol carries.
type evaluationResult struct {
	Value           any
	Variant, Reason string
	Failed          bool
}

// evaluationClient evaluates flags for a context over one protocol.
type evaluationClient interface {
	evaluate(t *testing.T, flag string, context map[string]any) evaluationResult
	evaluateAll(t *testing.T, context map[string]any) map[string]evaluationResult
}

type evaluationProtocol struct {
	name  string
	http2 bool
	dial  func(web *http.Client, url string) evaluationClient
}

var evaluationProtocols = []evaluationProtocol{
	{"ofrep", false, func(web *http.Client, url string) evaluationClient { return ofrepClient{web, url} }},
	{"connect-json", false, dialConnect(connect.WithProtoJSON())},
	{"connect-proto", false, dialConnect()},
	{"grpc", true, dialConnect(connect.WithGRPC())},
}

type ofrepClient struct {
	web *http.Client
	url string
}

type ofrepResult struct {
	Key, Variant, Reason, ErrorCode string
	Value                           any
}

func (r ofrepResult) toEvaluationResult() evaluationResult {
	if r.ErrorCode != "" {
		return evaluationResult{Failed: true}
	}
	return evaluationResult{Value: r.Value, Variant: r.Variant, Reason: r.Reason}
}

func (c ofrepClient) post(t *testing.T, path string, context map[string]any, into any) {
	body, err := json.Marshal(map[string]any{"context": context})
	require.NoError(t, err)
	response, err := c.web.Post(c.url+"/ofrep/v1/evaluate/flags"+path, "application/json", bytes.NewReader(body))
	require.NoError(t, err)
	defer response.Body.Close()
	require.Contains(t, []int{http.StatusOK, http.StatusBadRequest}, response.StatusCode)
	require.NoError(t, json.NewDecoder(response.Body).Decode(into))
}

func (c ofrepClient) evaluate(t *testing.T, flag string, context map[string]any) evaluationResult {
	var result ofrepResult
	c.post(t, "/"+flag, context, &result)
	return result.toEvaluationResult()
}

func (c ofrepClient) evaluateAll(t *testing.T, context map[string]any) map[string]evaluationResult {
	var bulk struct{ Flags []ofrepResult }
	c.post(t, "", context, &bulk)
	all := map[string]evaluationResult{}
	for _, result := range bulk.Flags {
		all[result.Key] = result.toEvaluationResult()
	}
	return all
}

type connectClient struct {
	service hoistv1connect.EvaluationServiceClient
}

func dialConnect(options ...connect.ClientOption) func(*http.Client, string) evaluationClient {
	return func(web *http.Client, url string) evaluationClient {
		return connectClient{hoistv1connect.NewEvaluationServiceClient(web, url, options...)}
	}
}

func evaluationResultFromMessage(m *hoistv1.Evaluation) evaluationResult {
	if m.GetErrorCode() != "" {
		return evaluationResult{Failed: true}
	}
	return evaluationResult{Value: m.GetValue().AsInterface(), Variant: m.GetVariant(), Reason: m.GetReason()}
}

func (c connectClient) evaluate(t *testing.T, flag string, context map[string]any) evaluationResult {
	attributes, err := structpb.NewStruct(context)
	require.NoError(t, err)
	response, err := c.service.Evaluate(t.Context(), &hoistv1.EvaluateRequest{Environment: "dev", Key: flag, Context: attributes})
	if connect.CodeOf(err) == connect.CodeInvalidArgument {
		return evaluationResult{Failed: true}
	}
	require.NoError(t, err)
	return evaluationResultFromMessage(response.GetEvaluation())
}

func (c connectClient) evaluateAll(t *testing.T, context map[string]any) map[string]evaluationResult {
	attributes, err := structpb.NewStruct(context)
	require.NoError(t, err)
	response, err := c.service.EvaluateAll(t.Context(), &hoistv1.EvaluateAllRequest{Environment: "dev", Context: attributes})
	require.NoError(t, err)
	all := map[string]evaluationResult{}
	for _, m := range response.GetEvaluations() {
		all[m.GetKey()] = evaluationResultFromMessage(m)
	}
	return all
}
