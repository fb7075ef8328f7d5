package imports_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	. "github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

const matchingResultLine = `{"flag": "express-shipping", "context": {"version": "3.0.0"}, "value": true}` + "\n"

// startCompareListener runs a comparison until interrupt is called, which returns the exit code and output.
func startCompareListener(t *testing.T, args ...string) (url string, interrupt func() (int, string)) {
	ctx, stop := context.WithCancel(t.Context())
	var stdout, stderr SyncBuffer
	done := make(chan int, 1)
	go func() {
		done <- RunProgram(ctx, t, flagdImportArgs(append(args, "--listen", "127.0.0.1:0")...), &stdout, &stderr)
	}()
	address := regexp.MustCompile(`http://\S+/answers`)
	WaitFor(t, "it listens", func() bool { return address.MatchString(stderr.String()) })
	return address.FindString(stderr.String()), func() (int, string) {
		stop()
		code := <-done
		return code, stdout.String()
	}
}

// postBatch returns the status and body of the response, or the error.
func postBatch(t *testing.T, url, batch string, header http.Header) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(batch))
	if err != nil {
		return err.Error()
	}
	request.Header = header
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err.Error()
	}
	return response.Status + ": " + string(body)
}

func TestListen_ComparesWithCurrentState(t *testing.T) {
	StartDevServer(t)
	MustRun(t, flagdImportArgs(flagdExampleFile)...)
	url, interrupt := startCompareListener(t)
	var services sync.WaitGroup
	for range 8 {
		services.Go(func() { postBatch(t, url, matchingResultLine+matchingResultLine, nil) })
	}
	services.Wait()
	MustRun(t, "flag", "kill", "express-shipping")
	require.Equal(t, "204 No Content: ", postBatch(t, url, matchingResultLine, nil))
	code, out := interrupt()
	require.Equal(t, failure.ExitDifferent, code)
	require.Regexp(t, `^express-shipping was true and is .*DISABLED, for \{.*"version":"3.0.0".*\n17 results compared, 1 disagree\n$`,
		out)
}

func TestCompare_RecordsNoExposures(t *testing.T) {
	host := strings.TrimPrefix(StartDevServer(t), "http://")
	MustRun(t, flagdImportArgs(flagdExampleFile)...)
	var calls SyncBuffer
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", host
		io.WriteString(&calls, r.In.URL.Path+"\n")
	}})
	defer proxy.Close()
	Setenv(t, "HOIST_ADDR", proxy.URL)
	MustRun(t, flagdImportArgs("--compare", recordedResultsFile)...)
	require.Contains(t, calls.String(), "/Explain\n")
	require.NotContains(t, calls.String(), "/Evaluate\n")
}

func TestListen_ContinuesAfterBadBatchAndFails(t *testing.T) {
	IsolateConfig(t)
	url, interrupt := startCompareListener(t, flagdExampleFile)
	require.Regexp(t, "^400 .*line 2: expected a JSON object",
		postBatch(t, url, "\ufeff"+matchingResultLine+"[1]\r\n\r\n{}\n"+matchingResultLine, nil))
	require.Regexp(t, "^413 .*1 MiB", postBatch(t, url, strings.Repeat(matchingResultLine, 1<<20/len(matchingResultLine)+1), nil))
	require.Regexp(t, "^401", postBatch(t, url, matchingResultLine, http.Header{"Origin": {"https://shop.example"}}))
	code, out := interrupt()
	require.Equal(t, failure.ExitFailed, code)
	require.Equal(t, "2 results compared, 0 disagree\n2 batches only partly compared\n", out)
}

func TestListen_RequiresToken(t *testing.T) {
	IsolateConfig(t)
	Setenv(t, "HOIST_COMPARE_TOKEN", "")
	// an invalid port, so nothing can be opened
	MustFail(t, failure.ExitFailed, "HOIST_COMPARE_TOKEN", flagdImportArgs(flagdExampleFile, "--listen", ":99999")...)
	MustFail(t, failure.ExitUsage, "--listen", flagdImportArgs(flagdExampleFile, "--listen", "")...)
	MustFail(t, failure.ExitUsage,
		"--listen", flagdImportArgs(flagdExampleFile, "--listen", "127.0.0.1:0", "--compare", recordedResultsFile)...)
	Setenv(t, "HOIST_COMPARE_TOKEN", "secret")
	url, interrupt := startCompareListener(t, flagdExampleFile)
	require.Regexp(t, "^401", postBatch(t, url, matchingResultLine, http.Header{"Authorization": {"Bearer other"}}))
	require.Regexp(t, "^204", postBatch(t, url, matchingResultLine, http.Header{"Authorization": {"Bearer secret"}}))
	code, out := interrupt()
	require.Zero(t, code)
	require.Equal(t, "1 result compared, 0 disagree\n", out)
}

func TestListen_KeepsFirstDisagreementsAndCountsAll(t *testing.T) {
	IsolateConfig(t)
	url, interrupt := startCompareListener(t, flagdExampleFile, "-o", "json")
	postBatch(t, url, strings.Repeat(strings.Replace(matchingResultLine, "true", "false", 1), 1200), nil)
	_, out := interrupt()
	require.Equal(t, 1000, strings.Count(out, "3.0.0"))
	require.Regexp(t, `"disagree": *1200`, out)
}
