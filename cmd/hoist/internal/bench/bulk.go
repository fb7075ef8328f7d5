package bench

import (
	"context"
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
)

const bulkPath = "/ofrep/v1/evaluate/flags"

func benchBulkCommand(a *command.App) *cobra.Command {
	q := &evaluationOptions{}
	c := &cobra.Command{
		Use:   "bulk",
		Short: "Benchmark bulk evaluation of all flags, with and without an ETag",
		Long: `Evaluate every flag of an environment through the OFREP bulk endpoint. Then repeat the request with If-None-Match and the returned ETag,
for which a server responds with 304 and no body if nothing has changed. The target is an in-process, in-memory server, or any OFREP server
with --url. If the server sends no ETag, only full responses are measured.

--compare-baseline uses the baseline of "hoist bench ofrep": one small response per request, regardless of the number of flags.`,
		Example: `  hoist bench bulk --compare-baseline
  hoist bench bulk --flags 1000
  hoist bench bulk --url http://127.0.0.1:8080`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := q.check(cmd); err != nil {
				return err
			}
			return q.run(cmd.Context(), a, benchBulk)
		},
	}
	q.register(c, 100)
	return a.Printing(c, "table", "json", "yaml")
}

// singleResponse is the response to one evaluation. The baseline returns it, so bulk requests are compared with single evaluations.
const singleResponse = `{"key":"static","value":true,"reason":"STATIC","variant":"on","metadata":{"hoist.revision":123}}`

// benchBulk sends one request first to get the ETag. If the server sends none, conditional requests are not measured.
func benchBulk(ctx context.Context, a *command.App, q *evaluationOptions) (err error) {
	at, stop, err := q.open(ctx, a)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	bodies := q.bodies()
	full := at.target("bulk", bulkPath, "application/json", "", bodies)
	first, err := full.sendOnce(ctx)
	if err != nil {
		return err
	}
	a.Notef("response size: %d bytes", len(first.body))
	targets := []target{full}
	if first.etag != "" {
		// The ETag depends on the context, so every conditional request uses the first user.
		notModified := at.target("bulk, not modified", bulkPath, "application/json", "If-None-Match: "+first.etag+"\r\n", bodies[:1])
		notModified.status = http.StatusNotModified
		targets = append(targets, notModified)
	} else {
		a.Notef("this server sends no ETag")
	}
	if q.compare {
		base, stop, err := startBaselines(ctx, []byte(singleResponse), full, q.cert)
		if err != nil {
			return err
		}
		defer stop()
		targets = append(targets, base...)
	}
	all, err := q.measureTargets(ctx, a.Notef, q.connections, targets)
	if err != nil {
		return err
	}
	return showMeasurements(a, all)
}
