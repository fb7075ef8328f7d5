package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

func benchConnectCommand(a *command.App) *cobra.Command {
	q := &evaluationOptions{}
	var grpc bool
	c := &cobra.Command{
		Use:   "connect",
		Short: "Benchmark single evaluations through EvaluationService, in protobuf and JSON",
		Long: `Call hoist.v1.EvaluationService/Evaluate over the Connect protocol in both encodings. The target is a constant flag on an in-process,
in-memory server, or --flag on the hoist server at --url. --compare-baseline uses the baseline of "hoist bench ofrep".

With --grpc the calls use gRPC instead, one at a time on each connection. The baselines are then HTTP/2 handlers, and "base" decodes protobuf.`,
		Example: `  hoist bench connect --compare-baseline
  hoist bench connect --compare-baseline --grpc --tls
  hoist bench connect --url http://127.0.0.1:7700 --env production --flag new-checkout`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := q.check(cmd); err != nil {
				return err
			}
			if q.url != "" && len(q.keys) != 1 {
				return failure.Usage(cmd, "--url requires exactly one --flag")
			}
			return q.run(cmd.Context(), a, func(ctx context.Context, a *command.App, q *evaluationOptions) error {
				return benchConnect(ctx, a, q, grpc)
			})
		},
	}
	q.register(c, 1000)
	c.Flags().BoolVar(&grpc, "grpc", false, "use gRPC over HTTP/2 instead of Connect over HTTP/1.1")
	c.Flags().StringSliceVar(&q.keys, "flag", []string{"static"}, "flag to evaluate")
	return a.Printing(c, "table", "json", "yaml")
}

// benchConnect encodes the same requests as protobuf and as JSON, so that the two targets differ only in encoding.
func benchConnect(ctx context.Context, a *command.App, q *evaluationOptions, grpc bool) (err error) {
	at, stop, err := q.open(ctx, a)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	var binary, text [][]byte
	for _, body := range q.bodies() {
		m, err := evaluateRequest(body, q)
		if err != nil {
			return err
		}
		b, err := proto.Marshal(m)
		if err != nil {
			return err
		}
		t, err := protojson.Marshal(m)
		if err != nil {
			return err
		}
		binary, text = append(binary, b), append(text, t)
	}
	const path = hoistv1connect.EvaluationServiceEvaluateProcedure
	if grpc {
		for i, message := range binary {
			binary[i] = withEnvelope(message)
		}
		t := at.cycle("grpc", binary)
		t.grpc = grpcFields(at, path)
		return measureAndShow(ctx, a, q, []target{t})
	}
	const version = "Connect-Protocol-Version: 1\r\n"
	jsonTarget := at.target("connect, json", path, "application/json", version, text)
	protoTarget := at.target("connect, protobuf", path, "application/proto", version, binary)
	return measureAndShow(ctx, a, q, []target{jsonTarget, protoTarget})
}

// evaluateRequest converts an OFREP request body to the equivalent EvaluateRequest.
func evaluateRequest(body []byte, q *evaluationOptions) (*hoistv1.EvaluateRequest, error) {
	var ofrepRequest struct {
		Context map[string]any `json:"context"`
	}
	if err := json.Unmarshal(body, &ofrepRequest); err != nil {
		return nil, fmt.Errorf("decoding the context: %w", err)
	}
	attributes, err := structpb.NewStruct(ofrepRequest.Context)
	if err != nil {
		return nil, fmt.Errorf("encoding the context: %w", err)
	}
	return &hoistv1.EvaluateRequest{Environment: q.environment, Key: q.keys[0], Context: attributes}, nil
}
