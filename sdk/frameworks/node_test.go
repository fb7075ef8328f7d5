package frameworks

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNode_CountsRequests(t *testing.T) {
	nodeCases := httpCases.with(cases{
		"server-timeout": {status: noResponse, kind: failed}, // Node destroys the socket
		"stream-broken":  {status: 200, kind: failed},
	})
	handlerCases := nodeCases.with(errorHandlerCases)
	_, shutdown, _ := strings.Cut(guideBlock(t, "node", "SIGTERM"), "app.listen(8080);")
	require.NotEmpty(t, shutdown)
	newRow := func(name string, c cases, guideLines ...string) framework {
		return framework{
			name: name, command: []string{"node", name + ".js"}, sources: []string{"flags.js", name + ".js"},
			guideLines: append(guideLines, "flags.countHttpRequests();", "flags.failRequest()", shutdown), cases: c,
		}
	}
	express := newRow("express", handlerCases.with(cases{
		"exception":      {status: 500, kind: failed, logged: `method=GET path="/:name" status=500`},
		"lost-callback":  {status: 200, kind: outside},
		"bound-callback": {status: 200, kind: healthy},
	}), "app.use(flags.middleware())", "AsyncResource.bind(callback)")
	monitored := express
	monitored.name, monitored.env = "express-opentelemetry", []string{"NODE_OPTIONS=--require ./opentelemetry.cjs"}

	apollo := newRow("apollo", cases{
		"ok":             nodeCases["ok"],
		"exception":      {status: 200, kind: failed},
		"caller-timeout": nodeCases["caller-timeout"],
		"server-timeout": nodeCases["server-timeout"],
	}, "plugins: [{ requestDidStart: async () => ({ didEncounterErrors }) }]", guideBlock(t, "node", "function didEncounterErrors"))
	apollo.call = callGraphQL

	logging := newRow("logging", loggingCases.with(cases{
		"logged-error-pino":   loggingCases["logged-error"],
		"logged-warning-pino": loggingCases["logged-warning"],
	}), guideBlock(t, "node", "console.error ="), guideBlock(t, "node", "pino("))
	lambda := framework{
		name: "lambda", command: []string{"node", "lambda.js"}, sources: []string{"lambda.js"}, flushes: true,
		guideLines: []string{"app.use(flags.middleware())", guideBlock(t, "node", "serverlessExpress")},
		cases:      httpCases.without("caller-timeout", "server-timeout", "stream", "stream-left"),
	}
	injected := framework{
		name: "fastify-inject", command: []string{"node", "fastify-inject.js"}, sources: []string{"fastify-inject.js"}, flushes: true,
		guideLines: []string{guideBlock(t, "node", "app.addHook")}, cases: lambda.cases,
	}

	readyFile := filepath.Join(t.TempDir(), "ready")
	next := framework{
		name: "nextjs", command: strings.Fields("node node_modules/next/dist/bin/next start nextjs --hostname 127.0.0.1 --port $PORT"),
		env: []string{"NEXT_TELEMETRY_DISABLED=1", "READY_FILE=" + readyFile}, call: callOnceFileExists(readyFile),
		sources: []string{"nextjs/instrumentation.js"}, guideLines: []string{"countHttpRequests(options)"},
		cases: nodeCases.without("server-timeout").with(cases{
			"page-redirect":           {status: 307, kind: redirect},
			"page-exception":          {status: 500, kind: failed},
			"page-streamed-exception": {status: 200, kind: failed},
		}),
	}
	testFrameworks(t, "node", []framework{
		express, monitored, newRow("fastify", handlerCases), newRow("koa", handlerCases), newRow("hono", handlerCases),
		apollo, logging, lambda, injected, next,
	})
}

func callGraphQL(ctx context.Context, url, name string, _ func()) int {
	body := fmt.Sprintf(`{"query": "{ run(name: \"%s\") }"}`, name)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return noResponse
	}
	defer response.Body.Close()
	return response.StatusCode
}

// callOnceFileExists returns a caller for an application that listens before it has its flags.
func callOnceFileExists(path string) caller {
	return func(ctx context.Context, url, name string, onFirstPart func()) int {
		for _, err := os.Stat(path); err != nil && ctx.Err() == nil; _, err = os.Stat(path) {
			time.Sleep(50 * time.Millisecond)
		}
		return callHTTP(ctx, url, name, onFirstPart)
	}
}
