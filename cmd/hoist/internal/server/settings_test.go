package server

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestSettings_Precedence(t *testing.T) {
	path := writeTempFile(t, "hoist.yaml", "http: 127.0.0.1:1001\npeer: 127.0.0.1:1002\nbootstrap_expect: 3\njoin: [127.0.0.1:7]\n")
	hoisttest.Setenv(t, "HOIST_SERVER__HTTP", "127.0.0.1:2001")
	hoisttest.Setenv(t, "HOIST_SERVER__GOSSIP", "127.0.0.1:2003")
	hoisttest.Setenv(t, "HOIST_SERVER__JOIN", "127.0.0.1:8, 127.0.0.1:9")

	got := mustRun(t, "config", "check", "--config", path, "--gossip", "127.0.0.1:3003")
	from := map[string]string{}
	for line := range strings.Lines(got) {
		if cells := strings.Fields(line); len(cells) > 2 {
			from[cells[0]] = cells[1] + " " + cells[len(cells)-1]
		}
	}
	require.Equal(t, "127.0.0.1:2001 environment", from["http"])
	require.Equal(t, "127.0.0.1:1002 "+path, from["peer"])
	require.Equal(t, "127.0.0.1:3003 flag", from["gossip"])
	require.Equal(t, "auto default", from["profile"])

	var values map[string]any
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "config", "check", "--config", path, "-o", "json", "--join", "a:1,b:2")), &values))
	require.Equal(t, []any{"a:1", "b:2"}, values["join"])
	require.EqualValues(t, 3, values["bootstrap_expect"])
	for _, o := range serverOptions() {
		require.Contains(t, values, o.key)
	}
}

func TestSettings_RejectInvalidValues(t *testing.T) {
	for name, c := range map[string]struct {
		file  string
		args  []string
		words string
	}{
		"an unknown key names its line": {"http: 127.0.0.1:1\npeeer: x\n", nil, `:2: unknown setting "peeer"`},
		"another encoding":              {"profile: lan\nnode_name: k\xf6ln\n", nil, ":2: this is not UTF-8; save the file as UTF-8"},
		"a space from a web page":       {"profile:\u00a0lan\nhttp: 127.0.0.1:1\n", nil, ":1: non-breaking space"},
		"a list at the top":             {"- http\n", nil, "expected a mapping"},
		"a wrong type":                  {"bootstrap_expect: many\n", nil, "bootstrap_expect"},
		"no port":                       {"http: localhost\n", nil, "host:port"},
		"an unknown profile":            {"", []string{"--profile", "moon"}, "expected auto, lan or wan"},
		"a tiny quota":                  {"state_quota: 5KiB\n", nil, "expected unlimited, or a size of at least 1MiB"},
		"a public address": {"", []string{"--http", "0.0.0.0:7700", "--insecure-no-auth"},
			"can be reached from other machines"},
		"open peers without a key":     {"", []string{"--peer", "10.0.0.1:7701"}, "without a key"},
		"a key that is none":           {"", []string{"--gossip-key-file", writeTempFile(t, "key", "abc")}, "64 hex digits"},
		"a prefix that is a URL":       {"public_prefix: https://a.example/flags\n", nil, "expected a path"},
		"a size that is none":          {"disk_reserve: plenty\n", nil, `invalid disk_reserve "plenty": expected a size`},
		"a size beyond all disks":      {"disk_reserve: 8388608TiB\n", nil, `invalid disk_reserve "8388608TiB": expected a size below`},
		"a size with a decimal comma":  {"disk_reserve: 1,5GiB\n", nil, `invalid disk_reserve "1,5GiB": expected a size`},
		"a pair that is none":          {"", []string{"--dial-via", "10.0.0.1:7701"}, "expected SERVER=OTHER"},
		"an unknown log level":         {"log_level: loud\n", nil, "loud"},
		"a negative number of servers": {"bootstrap_expect: -1\n", nil, "bootstrap_expect"},
	} {
		t.Run(name, func(t *testing.T) {
			args := append([]string{"config", "check", "--config", writeTempFile(t, "hoist.yaml", c.file)}, c.args...)
			mustFail(t, failure.ExitFailed, c.words, args...)
		})
	}
	t.Run("an unknown variable", func(t *testing.T) {
		hoisttest.Setenv(t, "HOIST_SERVER__HTPP", "x")
		mustFail(t, failure.ExitFailed, "unknown variable HOIST_SERVER__HTPP", "config", "check")
	})
	mustRun(t, "config", "check", "--http", "0.0.0.0:7700", "--behind-proxy", "--peer", "10.0.0.1:7701", "--insecure")
	mustFail(t, failure.ExitFailed, "--insecure-no-auth", "dev", "--http", "0.0.0.0:0", "--insecure-no-auth")
}

func TestSettings_RejectVariableWithMissingUnderscore(t *testing.T) {
	isolateConfig(t)
	hoisttest.Setenv(t, "HOIST_SERVER_PORT", "tcp://10.0.0.1:7700") // Kubernetes sets this for a Service named hoist-server
	mustRun(t, "config", "check")
	hoisttest.Setenv(t, "HOIST_SERVER_DATA_DIR", "/data")
	require.Contains(t, mustFail(t, failure.ExitFailed, "unknown variable HOIST_SERVER_DATA_DIR", "config", "check").Stderr,
		"try: HOIST_SERVER__DATA_DIR")
}

// An unset template variable yields an empty value. It is rejected where it would have an unintended meaning, and treated as unset
// elsewhere.
func TestSettings_EmptyValues(t *testing.T) {
	isolateConfig(t)
	for _, key := range []string{"data_dir", "gossip_key_file", "webhooks_file", "metrics_file", "http"} {
		o, _ := findOption(key)
		words := key + " is empty ("
		mustFail(t, failure.ExitFailed, words, "config", "check", "--config", writeTempFile(t, "hoist.yaml", key+": ''\n"))
		mustFail(t, failure.ExitFailed, words, "config", "check", "--config", writeTempFile(t, "hoist.yaml", key+":\n"))
		mustFail(t, failure.ExitUsage, "--"+o.flag()+" is empty", "server", "--"+o.flag(), " ")
		t.Run(key, func(t *testing.T) {
			hoisttest.Setenv(t, o.variable(), " ")
			mustFail(t, failure.ExitFailed, words+o.variable()+")", "config", "check")
		})
	}
	for _, key := range []string{"join", "node_name", "public_prefix", "http_advertise", "bootstrap_expect", "insecure"} {
		o, _ := findOption(key)
		hoisttest.Setenv(t, o.variable(), "")
	}
	mustRun(t, "config", "check")
	commandLines := []string{
		"flag kill checkout --env", "flag list --token", "flag list --addr", "flag kill checkout --change", "audit list --flag",
		"flag schedule create checkout --rule", "dev --data-dir", "edge --upstream", "doctor --data-dir", "config check --config",
	}
	for _, line := range commandLines {
		mustFail(t, failure.ExitUsage, "is empty", append(strings.Fields(line), "")...)
	}
}

// Secrets, .env files and templated lists often contain stray spaces and newlines.
func TestSettings_TrimWhitespace(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "a", "--description", "")
	for _, name := range []string{"HOIST_TOKEN", "HOIST_ADDR", "HOIST_ENV", "HOIST_TENANT"} {
		t.Run(name, func(t *testing.T) {
			value := cmp.Or(hoisttest.Getenv(t, name), map[string]string{"HOIST_ENV": "dev", "HOIST_TENANT": "default"}[name])
			hoisttest.Setenv(t, name, "\ufeff "+value+"\r\n")
			require.Equal(t, "a\n", mustRun(t, "flag", "get", "a", "-o", "name"))
			hoisttest.Setenv(t, name, value+"\n"+value)
			message := mustFail(t, failure.ExitFailed, "contains a newline", "flag", "get", "a")
			require.NotContains(t, message.Stderr, value, "it may be a secret")
		})
	}
	require.Equal(t, "a\n",
		mustRun(t, "flag", "get", "a", "-o", "name", "--env", "dev\n", "--token", hoisttest.Getenv(t, "HOIST_TOKEN")+"\n"))

	hoisttest.Setenv(t, "HOIST_SERVER__DATA_DIR", "/data\n")
	hoisttest.Setenv(t, "HOIST_SERVER__DISK_RESERVE", " 1GiB")
	joinOptions := [][]string{
		{"--join", "a:1, b:2"}, {"--config", writeTempFile(t, "hoist.yaml", "join: 'a:1, b:2 '\n")},
		{"--config", writeTempFile(t, "hoist.yaml", "join: [' a:1', 'b:2 ']\n")},
	}
	for _, join := range joinOptions {
		var values map[string]any
		require.NoError(t, json.Unmarshal([]byte(mustRun(t, append([]string{"config", "check", "-o", "json"}, join...)...)), &values))
		require.Equal(t, []any{"a:1", "b:2"}, values["join"])
		require.Equal(t, "/data", values["data_dir"])
		require.Equal(t, "1GiB", values["disk_reserve"])
	}
}

func TestSettings_ArchiveRetention(t *testing.T) {
	durations := map[string]time.Duration{
		"": 0, "unlimited": 0, "0": 0, "400d": 400 * 24 * time.Hour, "1.5d": 36 * time.Hour, "72h": 72 * time.Hour, "1h2d": 49 * time.Hour,
	}
	for text, want := range durations {
		got, err := (&settings{ArchiveRetention: text}).archiveRetention()
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"400", "-1d", "1y", "d", "1d2", "999999d"} {
		_, err := (&settings{ArchiveRetention: text}).archiveRetention()
		require.ErrorContains(t, err, "invalid archive_retention", text)
	}
}
