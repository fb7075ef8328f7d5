package conformance

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// variantResult is a row of the manual's query.
type variantResult struct {
	Variant           string
	Users             int
	Rate, Count, Mean float64
}

// Three servers export to MinIO. They get duplicates, late events and unrelated ones, and are killed before their first upload,
// just after the experiment has ended.
func TestExport_ManualSQLReproducesResults(t *testing.T) {
	skipUnlessInstalled(t, "duckdb")
	t.Parallel()
	store, credentials := startMinIOWithEnv(t)
	require.NoError(t, store.MakeBucket(t.Context(), "analytics", minio.MakeBucketOptions{}))
	manifest := filepath.Join(t.TempDir(), "flags.yaml")
	require.NoError(t, os.WriteFile(manifest, []byte(`flags:
  - {key: button, type: string, enabled: true, variants: [{key: red, value: red}, {key: blue, value: blue}], off: red, default: {variant: red}}
`), 0o600))
	nodes, processes := startClusterWithEnv(t, manifest,
		append(credentials, "HOIST_SERVER__EXPORT_S3="+store.EndpointURL().String()+"/analytics/hoist", "HOIST_SERVER__EXPORT_EVERY=1h"))
	for _, kind := range []string{"rate", "count", "mean"} {
		nodes[0].runCLI(t, "metric", "put", kind, "--kind", kind, "--event", "purchase", "--window", "1s", "--grace", "1s")
	}
	nodes[0].runCLI(t, "experiment", "create", "colour", "--flag", "button", "--split", "red,blue",
		"--metric", "rate", "--guardrail", "count", "--guardrail", "mean")
	nodes[0].runCLI(t, "experiment", "start", "colour", "--wait")

	// The batches carry sentAt, so the server dates their events by its own clock, however slow the test is.
	const users = 150
	random, sentAt := rand.New(rand.NewPCG(1, 2)), time.Now()
	unitsOf := func(user int) object { return object{"targetingKey": fmt.Sprintf("usér \"%d\"", user)} }
	var exposures, outcomes []object
	for user := range users {
		var bulk struct{ Flags []struct{ Variant string } }
		nodes[0].postJSON(t, "/ofrep/v1/evaluate/flags", object{"context": unitsOf(user)}, &bulk)
		exposures = append(exposures, object{
			"flag": "button", "variant": bulk.Flags[0].Variant, "label": "experiment/colour", "units": unitsOf(user), "at": sentAt,
		})
		for n := range random.IntN(4) {
			outcome := object{
				"event": "purchase", "units": unitsOf(user + n/2*users), "at": sentAt.Add(-time.Duration(n) * 2 * time.Second),
				"value": float64(random.IntN(9000)-1000) / 100,
			}
			if user%2 == 0 {
				outcome["id"] = fmt.Sprint("order-", n)
			}
			outcomes = append(outcomes, outcome)
		}
	}
	for i, node := range nodes {
		mine := func(events []object) []object {
			return slices.DeleteFunc(slices.Clone(events), func(e object) bool { return len(fmt.Sprint(e["units"]))%len(nodes) != i })
		}
		batch := object{"sentAt": sentAt, "exposures": mine(exposures), "outcomes": mine(outcomes)}
		node.postJSON(t, "/api/v1/events", batch, &struct{}{})
		node.postJSON(t, "/api/v1/events", batch, &struct{}{})
	}
	inWindow := time.Now()

	var want []variantResult
	waitFor(t, "all users are counted", func() bool {
		want = nodes[0].experimentResults(t)
		return len(want) == 2 && want[0].Users+want[1].Users == users
	})
	var late []object
	for user := range users {
		late = append(late, object{"event": "purchase", "units": unitsOf(user), "value": 5, "id": "after the window"},
			object{"event": "purchase", "units": unitsOf(user), "value": 7, "id": "after the grace period", "at": inWindow})
	}
	nodes[1].postJSON(t, "/api/v1/events", object{"outcomes": late}, &struct{}{})
	// The end cuts off users who are not counted yet.
	for user := range 30 {
		nodes[0].postJSON(t, "/ofrep/v1/evaluate/flags/button", object{"context": unitsOf(10*users + user)}, &struct{}{})
	}
	nodes[0].runCLI(t, "experiment", "ship", "colour", "blue", "--wait")
	shipped := time.Now()
	want = nodes[0].experimentResults(t)
	for _, p := range processes {
		p.kill()
		p.args = append(p.args, "--export-every", "1s")
		p.start()
	}
	// If no server saw the end before it was killed, they export it up to 10 s after the restart.
	waitFor(t, "the end of the experiment is exported", func() bool {
		return strings.Contains(exportedPeriods(t, store), `"state":"COMPLETED"`)
	})
	for _, node := range nodes {
		waitFor(t, "the buffer is uploaded", func() bool {
			return strings.Contains(node.scrapeMetrics(), "\nhoist_export_buffer_bytes 0\n")
		})
	}

	waitFor(t, "the windows that were cut off have passed", func() bool { return time.Since(shipped) > 2*time.Second })

	// DuckDB would have to download its S3 extension, so it reads a copy of the bucket.
	dir := t.TempDir()
	for o := range store.ListObjects(t.Context(), "analytics", minio.ListObjectsOptions{Recursive: true}) {
		require.NoError(t, o.Err)
		require.NoError(t, store.FGetObject(t.Context(), "analytics", o.Key, filepath.Join(dir, o.Key), minio.GetObjectOptions{}))
	}
	got := runManualSQL(t, filepath.Join(dir, "hoist"))
	require.Len(t, got, 2)
	for i, row := range got {
		require.Equal(t, []any{want[i].Variant, want[i].Users}, []any{row.Variant, row.Users})
		require.InDeltaSlice(t, []float64{want[i].Rate, want[i].Count, want[i].Mean}, []float64{row.Rate, row.Count, row.Mean}, 1e-9)
		require.Positive(t, row.Rate)
	}
}

// exportedPeriods returns all rows of the periods table.
func exportedPeriods(t *testing.T, store *minio.Client) string {
	var rows strings.Builder
	for o := range store.ListObjects(t.Context(), "analytics", minio.ListObjectsOptions{Prefix: "hoist/periods/", Recursive: true}) {
		require.NoError(t, o.Err)
		file, err := store.GetObject(t.Context(), "analytics", o.Key, minio.GetObjectOptions{})
		require.NoError(t, err)
		content, err := gzip.NewReader(file)
		require.NoError(t, err)
		_, err = io.Copy(&rows, content)
		require.NoError(t, errors.Join(err, file.Close()))
	}
	return rows.String()
}

// runManualSQL runs the SQL blocks of the manual. It changes only parameters, between the block that sets them and the query.
func runManualSQL(t *testing.T, dir string) (rows []variantResult) {
	page, err := os.ReadFile("../docs/guides/event-export.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	require.Len(t, blocks, 2)
	duckdb := exec.Command("duckdb", "-json", "-bail")
	duckdb.Stdin = strings.NewReader(fmt.Sprintf(`SET autoinstall_known_extensions = false;
%s
SET VARIABLE export = '%s';
SET VARIABLE environment = 'dev'; SET VARIABLE metric = 'rate'; SET VARIABLE metric_window = INTERVAL '1 second'; SET VARIABLE grace = INTERVAL '1 second';
%s`, blocks[0][1], dir, blocks[1][1]))
	duckdb.Env = []string{"HOME=" + t.TempDir()}
	output, err := duckdb.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.NoError(t, json.Unmarshal(output, &rows), "%s", output)
	return rows
}

// experimentResults returns the results by variant name, or nil while the metrics have counted different users.
func (s server) experimentResults(t *testing.T) (rows []variantResult) {
	var x struct {
		Experiment struct {
			Results struct {
				Metrics []struct {
					Arms []struct {
						Variant string
						People  int
						Value   float64
					}
				}
			}
		}
	}
	s.serverToken = s.adminToken
	s.postJSON(t, "/hoist.v1.ExperimentService/Get", object{"environment": "dev", "key": "colour"}, &x)
	m := x.Experiment.Results.Metrics
	for i, arm := range slices.Backward(m[0].Arms) {
		if m[1].Arms[i].People != arm.People || m[2].Arms[i].People != arm.People {
			return nil
		}
		rows = append(rows, variantResult{arm.Variant, arm.People, arm.Value, m[1].Arms[i].Value, m[2].Arms[i].Value})
	}
	return rows
}

func (s server) postJSON(t *testing.T, path string, body, result any) {
	encoded, err := json.Marshal(body)
	require.NoError(t, err)
	request, err := http.NewRequest(http.MethodPost, s.url+path, bytes.NewReader(encoded))
	require.NoError(t, err)
	request.Header = http.Header{"Authorization": {"Bearer " + s.serverToken}, "Content-Type": {"application/json"}}
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusOK, response.StatusCode, path)
	require.NoError(t, json.NewDecoder(response.Body).Decode(result))
}

// scrapeMetrics returns "" while the server is starting.
func (s server) scrapeMetrics() string {
	request, _ := http.NewRequest(http.MethodGet, s.url+"/metrics", nil) // the URL is valid
	request.Header.Set("Authorization", "Bearer "+s.adminToken)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	var text bytes.Buffer
	text.ReadFrom(response.Body)
	return text.String()
}
