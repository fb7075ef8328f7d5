package frameworks

import (
	"context"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// framework is a row of the table. Its paths are relative to the folder of its language.
type framework struct {
	name       string
	command    []string // $PORT is replaced
	env        []string
	sources    []string // the files that contain guideLines
	guideLines []string // compared apart from white space
	call       caller   // nil: callHTTP
	cases      cases
	flushes    bool             // each request is reported before its response
	afterExit  func(*testing.T) // optional further checks
}

// cases maps the name of a case, which is also its path and its flag, to its expected result.
type cases map[string]result

type result struct {
	status int    // as the caller received it, or noResponse
	kind   string // how the SDK counts the request
	logged string // text that the log line must also contain
	jobs   uint32 // jobs that the request runs, which are requests of their own
}

const noResponse = 0

// The kinds of requests. Those of unhealthy requests are spelled as in the log.
const (
	healthy     = "healthy"
	outside     = "outside" // the evaluation belongs to no request
	failed      = "failed"
	abandoned   = "abandoned"
	clientError = "4xx"
	redirect    = "redirect"
)

// httpCases has the usual results of an HTTP framework.
var httpCases = cases{
	"ok":             {status: 200, kind: healthy},
	"redirect":       {status: 302, kind: redirect, logged: "status=302"},
	"not-found":      {status: 404, kind: clientError, logged: "status=404"},
	"error":          {status: 500, kind: failed, logged: "status=500"},
	"exception":      {status: 500, kind: failed, logged: "method=GET path="},
	"caller-timeout": {status: noResponse, kind: abandoned},
	"server-timeout": {status: 503, kind: failed},
	"stream":         {status: 200, kind: healthy},
	"stream-left":    {status: 200, kind: healthy},
}

// errorHandlerCases is for an application whose error handler responds with the status 200.
var errorHandlerCases = cases{"handled-exception": {status: 200, kind: failed}}

// loggingCases is for an application with the guide's recipe for logged errors.
var loggingCases = cases{
	"logged-error":   {status: 200, kind: failed},
	"logged-warning": {status: 200, kind: healthy},
}

// with returns a copy with added or replaced cases.
func (c cases) with(changes cases) cases {
	c = maps.Clone(c)
	maps.Copy(c, changes)
	return c
}

// without returns a copy that lacks the named cases.
func (c cases) without(names ...string) cases {
	c = maps.Clone(c)
	for _, name := range names {
		delete(c, name)
	}
	return c
}

const (
	// Only a failing test waits this long.
	startTimeout = 5 * time.Minute
	waitTimeout  = time.Minute

	unevaluatedFlag = "unevaluated"
)

// testFrameworks tests the rows of a language, if HOIST_FRAMEWORK_SDKS names it.
func testFrameworks(t *testing.T, language string, rows []framework) {
	if !slices.Contains(strings.Fields(os.Getenv("HOIST_FRAMEWORK_SDKS")), language) {
		t.Skip("run it with: make frameworks SDK=" + language)
	}
	t.Parallel()
	for _, f := range rows {
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			f.checkGuide(t, language)
			names := slices.Sorted(maps.Keys(f.cases))
			hoist := startUpstream(t, append(slices.Clone(names), unevaluatedFlag))
			app := startApplication(t, language, f, hoist.url)
			for _, name := range names {
				assert.Equal(t, f.cases[name].status, f.sendRequest(t, app.url, name, hoist.gates[name]), "status of %s", name)
				if f.flushes {
					assert.NotEmpty(t, hoist.countsByKind(name), "counts of %s at its response", name)
				}
			}
			require.EventuallyWithT(t, func(t *assert.CollectT) {
				f.checkCounts(t, hoist)
				f.checkLog(t, app.readLog(t))
			}, waitTimeout, 100*time.Millisecond)
			app.terminate(t)
			hoist.checkSessions(t)
			if f.afterExit != nil {
				f.afterExit(t)
			}
		})
	}
}

// guideBlock returns the first code block of a language's guide that contains a string.
func guideBlock(t *testing.T, language, containing string) string {
	guide, err := os.ReadFile("../../docs/guides/sdk-" + language + ".md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
	at := slices.IndexFunc(blocks, func(block []string) bool { return strings.Contains(block[1], containing) })
	require.NotEqual(t, -1, at, "the guide has no block with %s", containing)
	return blocks[at][1]
}

func (f framework) checkGuide(t *testing.T, language string) {
	removeSpace := func(text string) string { return strings.Join(strings.Fields(text), "") }
	readFile := func(path string) string {
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		return removeSpace(string(data))
	}
	guide, source := readFile("../../docs/guides/sdk-"+language+".md"), ""
	for _, path := range f.sources {
		source += readFile(language + "/" + path)
	}
	assert.NotEmpty(t, f.guideLines)
	for _, line := range f.guideLines {
		assert.True(t, strings.Contains(guide, removeSpace(line)), "the guide lacks: %s", line)
		assert.True(t, strings.Contains(source, removeSpace(line)), "the application lacks: %s", line)
	}
}

// sendRequest acts as the caller of a case, and returns the status that it received.
func (f framework) sendRequest(t *testing.T, url, name string, g *gate) int {
	defer g.open()
	ctx, leave := context.WithTimeout(t.Context(), waitTimeout)
	defer leave()
	onFirstPart := g.open
	switch name {
	case "caller-timeout":
		context.AfterFunc(g.reached, leave)
	case "stream-left":
		onFirstPart = leave
	}
	if f.call == nil {
		f.call = callHTTP
	}
	status := f.call(ctx, url, name, onFirstPart)
	require.NotErrorIs(t, ctx.Err(), context.DeadlineExceeded, "%s did not end", name)
	return status
}

func (f framework) checkCounts(t *assert.CollectT, hoist *upstream) {
	var requests, failures uint32
	for name, want := range f.cases {
		counts := map[string]uint32{want.kind: 1}
		delete(counts, outside)
		assert.Equal(t, counts, hoist.countsByKind(name), "counts of %s", name)
		requests += 1 + want.jobs
		if want.kind == failed && want.status != http.StatusServiceUnavailable {
			failures++
		}
	}
	otherRequests, otherFailed := hoist.otherCounts(unevaluatedFlag)
	assert.Equal(t, requests, otherRequests, "other_requests")
	assert.Equal(t, failures, otherFailed, "other_failed")
}

func (f framework) checkLog(t *assert.CollectT, log string) {
	assert.NotContains(t, log, "flag "+unevaluatedFlag)
	for name, want := range f.cases {
		// Any request can be slow on a busy machine, and each failure is an other request for the remaining flags.
		pattern := "unhealthy request for flag " + name + ": kind=(failed|hanging|abandoned|4xx|redirect) .*"
		lines := regexp.MustCompile(pattern).FindAllString(log, -1)
		if want.kind == healthy || want.kind == outside {
			assert.Empty(t, lines, "log lines of %s", name)
		} else if assert.Len(t, lines, 1, "log lines of %s", name) {
			assert.Regexp(t, "kind="+want.kind+` variant=on .*duration=\d+ms`, lines[0])
			assert.Contains(t, strings.ReplaceAll(lines[0], `\"`, `"`), want.logged) // a structured logger quotes the message
			assert.NotContains(t, lines[0], secretQuery)
		}
		if strings.HasPrefix(name, "logged-") {
			assert.Contains(t, log, "message of "+name, "the application's own log line")
		}
		warned := strings.Contains(log, "flag "+name+" was evaluated outside a request")
		assert.Equal(t, want.kind == outside, warned, "warning that %s was evaluated outside a request", name)
	}
}
