package program

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"
)

type alertRule struct {
	Alert       string
	Expr        string
	Annotations map[string]string
}

func readAlertRules(t *testing.T) []alertRule {
	t.Helper()
	data, err := os.ReadFile(repositoryRoot + "deploy/prometheus/alerts.yaml")
	require.NoError(t, err)
	var file struct{ Groups []struct{ Rules []alertRule } }
	require.NoError(t, yaml.Unmarshal(data, &file))
	require.Len(t, file.Groups, 1)
	return file.Groups[0].Rules
}

// readDashboardQueries returns the queries of all panels, with values substituted for Grafana's variables.
func readDashboardQueries(t *testing.T) (all []string) {
	t.Helper()
	data, err := os.ReadFile(repositoryRoot + "deploy/grafana/hoist.json")
	require.NoError(t, err)
	var dashboard struct {
		Panels      []struct{ Targets []struct{ Expr string } }
		Annotations struct{ List []struct{ Expr string } }
	}
	require.NoError(t, json.Unmarshal(data, &dashboard))
	for _, annotation := range dashboard.Annotations.List {
		all = append(all, strings.ReplaceAll(annotation.Expr, "$job", "hoist"))
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			all = append(all, strings.NewReplacer("$job", "hoist", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	require.NotEmpty(t, all)
	return all
}

func TestMonitoring_QueriesUseExistingMetrics(t *testing.T) {
	exist := findInSourceCode(t, metricDeclaration)
	queries := readDashboardQueries(t)
	for _, rule := range readAlertRules(t) {
		queries = append(queries, rule.Expr)
	}
	for _, query := range queries {
		for _, name := range uniqueSubmatches(query, `\b(hoist_[a-z_]+)`) {
			require.Contains(t, exist, strings.TrimSuffix(name, "_bucket"), query)
		}
	}
}

func TestMonitoring_EveryAlertHasRunbookSection(t *testing.T) {
	sections := headingAnchors(readManualPages(t)["docs/alerts.md"])
	for _, rule := range readAlertRules(t) {
		require.Contains(t, sections, strings.ToLower(rule.Alert))
		require.Equal(t, "https://github.com/hoistflags/hoist/blob/main/docs/alerts.md#"+strings.ToLower(rule.Alert),
			rule.Annotations["runbook_url"])
	}
}

// Prometheus parses the queries and rules, and fires each alert.
func TestMonitoring_PrometheusAcceptsAlertsAndDashboard_Long(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool is not installed; it comes with Prometheus")
	}
	tests := repositoryRoot + "deploy/prometheus/alerts_test.yaml"
	out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", tests).CombinedOutput()
	require.NoError(t, err, "%s", out)
	data, err := os.ReadFile(tests)
	require.NoError(t, err)
	for _, rule := range readAlertRules(t) {
		require.Regexp(t, `alertname: `+rule.Alert+`\n +exp_alerts:`, string(data), "a test in which it fires")
	}

	type recorded struct {
		Record string `yaml:"record"`
		Expr   string `yaml:"expr"`
	}
	var rules []recorded
	for _, query := range readDashboardQueries(t) {
		rules = append(rules, recorded{"query", query})
	}
	file, err := yaml.Marshal(map[string]any{"groups": []map[string]any{{"name": "dashboard", "rules": rules}}})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "dashboard.yaml")
	require.NoError(t, os.WriteFile(path, file, 0o600))
	out, err = exec.CommandContext(t.Context(), promtool, "check", "rules", "--lint=none", path).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Regexp(t, regexp.MustCompile(`SUCCESS`), string(out))
}
