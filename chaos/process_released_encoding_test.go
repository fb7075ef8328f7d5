package chaos_test

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/chaos"
	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/fsm"
)

// encodingCase is a flag whose bytes or validity could depend on the JSON library, the Unicode tables or the regexp parser of a Go release.
type encodingCase struct {
	value   string // of a variant, as JSON
	clause  string // operator and values, as JSON fields; optional
	invalid bool
}

func encodingCases() []encodingCase {
	matches := func(pattern string) string { return fmt.Sprintf(`"operator":"matches","values":[%q]`, pattern) }
	return []encodingCase{
		{value: `[0.1,-0,-0.0,1.0,1E3,1e-6,9.99e-7,1e-10,5e-324,0.30000000000000004,4503599627370495.5,9007199254740991]`},
		{value: `[2.2250738585072011e-308,1.00000000000000011102230246251565404236316680908203125,123456789012345.67]`},
		{value: `"<>&'\"\\\/\b\f\n\r\t\u0001\u007f\u2028\u2029\ufffd"`},
		{value: `{"é":1,"e\u0301":2,"\ud83d\ude00":3,"\uff5e":4,"Z":{"b":null,"a":[]},"":5}`},
		{value: `"\ud83e\udee9 \u1c89 \ua7cb"`}, // characters of Unicode 16
		{value: `1`, clause: `"operator":"in","ignoreCase":true,"values":["\ua7cb","\u0264","İ"]`},
		{value: `1`, clause: matches(`(?i)^\p{Greek}\pL+$`)},
		{value: `1`, clause: matches(`\p{Garay}`), invalid: true},
		{value: `1`, clause: matches(`\p{Old_Italic}`), invalid: true},
		{value: `1`, clause: `"operator":"\ud83e\udee9","values":[1]`, invalid: true},
		{value: `1e21`, invalid: true},
		{value: `1e999`, invalid: true},
		{value: `{"a":1,"a":2}`, invalid: true},
		{value: `"\ud800"`, invalid: true},
		{value: "\"\xff\"", invalid: true},
		{value: `01`, invalid: true},
	}
}

// put writes the case through a node, and returns the status and the body of the response.
func (c encodingCase) put(t *testing.T, w *chaos.Processes, node, key string) (int, string) {
	t.Helper()
	rules := ""
	if c.clause != "" {
		rules = `{"id":"r","if":[{"attribute":"a",` + c.clause + `}],"then":{"variant":"v"}}`
	}
	body := fmt.Sprintf(`{"environment":%q,"flag":{"key":%q,"type":"object","description":"<é> \ud83e\udee9","enabled":true,`+
		`"variants":[{"key":"v","value":{"v":%s}}],"off":"v","rules":[%s],"default":{"variant":"v"}}}`,
		chaos.Registers, key, c.value, rules)
	response, err := http.Post(w.Address(node)+"/hoist.v1.FlagService/Put", "application/json", strings.NewReader(body))
	require.NoError(t, err)
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	return response.StatusCode, string(text)
}

// The previous release and this checkout have different libraries. Each leads a cluster of both in turn, and encodes every case. Afterwards
// the test replays the data directories, which must give the hash that the servers reported.
func TestReleases_MixedClusterHashesSameBytes(t *testing.T) {
	older, this := previousBinary(t), hoistBinary(t)
	runs := map[string]string{"n1": older, "n2": this, "n3": this}
	h := chaos.NewHistory(time.Now())
	data := t.TempDir()
	w := startProcessCluster(t, h, chaos.ProcessConfig{
		Binary:   older,
		Binaries: func(node string) string { return runs[node] },
		Data:     func(node string) string { return filepath.Join(data, node) },
	})
	for _, leader := range []string{"n1", "n2"} {
		transferLeadershipTo(t, w, leader)
		writeUntilSuccess(t, w, leader, "led-by-"+leader, time.Minute)
		for i, c := range encodingCases() {
			status, body := c.put(t, w, leader, fmt.Sprint(leader, "-", i))
			want := http.StatusOK
			if c.invalid {
				want = http.StatusBadRequest
			}
			assert.Equal(t, want, status, "%+v through %s: %s", c, leader, body)
		}
	}
	require.Empty(t, chaos.Settle(w, h))
	running := w.Dump().Nodes
	require.Len(t, running, 3)
	require.NotEmpty(t, running[0].Domain)
	for _, m := range h.Marks() {
		require.NotEqual(t, chaos.MarkExit, m.What, "%s ended: %s", m.Node, m.Text)
	}
	require.NoError(t, w.Finish())
	stored := w.Dump()
	require.Empty(t, stored.Clashes)
	for _, n := range append(running, stored.Nodes...) {
		require.Equal(t, running[0].Domain, n.Domain, n.Node)
	}
	for i, c := range encodingCases() {
		if !c.invalid {
			require.Equal(t, readRecord(t, filepath.Join(data, "n1"), fmt.Sprint("n1-", i)),
				readRecord(t, filepath.Join(data, "n2"), fmt.Sprint("n2-", i)), "both leaders encode the same bytes")
		}
	}
}

// readRecord returns the stored definition of a flag, without its key.
func readRecord(t *testing.T, directory, key string) string {
	t.Helper()
	inspection, err := cluster.Inspect(directory)
	require.NoError(t, err)
	environment, ok := inspection.State.Environment(fsm.DefaultTenant, chaos.Registers)
	require.True(t, ok)
	flag, _, ok := environment.Snapshot().Flag(key)
	require.True(t, ok, key)
	return strings.Replace(string(flag.Record()), key, "", 1)
}
