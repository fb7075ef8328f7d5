package provider_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const driftConfig = `
locals {
  description = "first"
  percent     = 25
  timeout     = 5
  enabled     = true
}
resource "hoist_segment" "beta" {
  environment = "dev"
  key         = "beta"
  description = local.description
  include     = ["user-1", "user-2"]
}
resource "hoist_segment" "blocked" {
  environment = "dev"
  key         = "blocked"
  description = local.description
}
resource "hoist_flag" "export" {
  environment = "dev"
  key         = "export"
  type        = "boolean"
  description = local.description
  enabled     = true
  rules       = jsonencode([{ id = "beta", if = [{ operator = "segment", values = [hoist_segment.beta.key] }], then = "on" }])
  default     = jsonencode("off")
}
resource "hoist_flag" "search" {
  environment = "dev"
  key         = "search"
  type        = "boolean"
  description = local.description
  enabled     = true
  rules       = jsonencode([{ id = "blocked", if = [{ operator = "segment", values = [hoist_segment.blocked.key] }], then = "off" }])
  default     = jsonencode("on")
}
resource "hoist_flag" "pay" {
  environment = "dev"
  key         = "pay"
  type        = "boolean"
  description = local.description
  enabled     = local.enabled
  default     = jsonencode({ split = { on = "${local.percent}%", off = "${100 - local.percent}%" } })
}
resource "hoist_flag" "timeout" {
  environment = "dev"
  key         = "timeout"
  kind        = "config"
  type        = "number"
  description = local.description
  value       = jsonencode(local.timeout)
}
`

func applyDriftConfig(t *testing.T) *workspace {
	w := newWorkspace(t)
	w.writeConfig(driftConfig)
	w.apply()
	return w
}

// usersServed returns the numbers of those among 100 users who get a value, which is JSON.
func (w *workspace) usersServed(flag, value string) (users []int) {
	for user := range 100 {
		body := fmt.Sprintf(`{"environment":"dev","key":%q,"context":{"targetingKey":"user-%d"}}`, flag, user)
		if strings.Contains(w.callAPI("EvaluationService/Evaluate", body), `"value":`+value) {
			users = append(users, user)
		}
	}
	return users
}

func TestMerge_KeepsEveryEditOutsideTerraform(t *testing.T) {
	w := applyDriftConfig(t)
	w.runCLI("segment", "remove", "beta", "user-1")
	w.runCLI("segment", "add", "blocked", "user-3")
	w.runCLI("flag", "set", "timeout", "--value", "30")
	w.runCLI("flag", "set", "pay", "--split", "on=60%")
	raised := w.usersServed("pay", "true")
	planned := w.plan()
	require.Empty(t, planned.changes)
	require.Contains(t, planned.warnings["hoist_segment.beta"], "The configuration is behind")

	w.replaceInConfig(`"first"`, `"second"`)
	require.Len(t, w.apply().changes, 6)
	require.Contains(t, w.flagJSON("pay"), `"second"`)
	require.Equal(t, []int{2}, w.usersServed("export", "true"))
	require.Equal(t, []int{3}, w.usersServed("search", "false"))
	require.Len(t, w.usersServed("timeout", "30"), 100)
	require.Equal(t, raised, w.usersServed("pay", "true"))

	w.runCLI("flag", "create", "backend-ready", "--default", "off", "--enabled")
	w.runCLI("flag", "set", "search", "--prerequisite", "backend-ready")
	w.replaceInConfig(`"second"`, `"third"`, `"user-2"]`, `"user-2", "user-4"]`)
	w.apply()
	require.Empty(t, w.usersServed("search", "true"))
	require.Equal(t, []int{2, 4}, w.usersServed("export", "true"))
}

func TestMerge_FailsInsteadOfUndoingNewerWrite(t *testing.T) {
	w := applyDriftConfig(t)
	w.runCLI("flag", "set", "pay", "--split", "on=1%")
	w.runCLI("flag", "set", "timeout", "--value", "30")
	cut := w.usersServed("pay", "true")
	w.replaceInConfig("= 25", "= 20", "= 5\n", "= 10\n")
	for range 2 { // a failure must not make the edit look applied
		rejected := w.requireApplyFails()
		require.Contains(t, rejected.warnings["hoist_flag.pay"], "would be rejected now")
		require.Regexp(t, "(?s)would undo a newer write.*Copy the stored value", rejected.errors["hoist_flag.pay"])
		require.Contains(t, rejected.errors["hoist_flag.timeout"], "would undo a newer write")
	}
	require.Equal(t, cut, w.usersServed("pay", "true"))
	require.Len(t, w.usersServed("timeout", "30"), 100)

	// The two ways out: adopt the stored value, or make the edit with a command.
	w.replaceInConfig("= 20", "= 1")
	w.runCLI("flag", "set", "timeout", "--value", "10")
	w.apply()
	for _, step := range [][]string{{"= 1\n", "= 20\n"}, {"= 20\n", "= 2\n"}, {"= 2\n", "= 100\n"}} { // its own cut is no conflict
		w.replaceInConfig(step...)
		require.Empty(t, w.apply().warnings["hoist_flag.pay"])
	}
	require.Len(t, w.usersServed("pay", "true"), 100)
}

func TestMerge_DisablesDespiteConflict(t *testing.T) {
	w := applyDriftConfig(t)
	w.runCLI("flag", "set", "pay", "--split", "on=10%")
	w.replaceInConfig("= 25", "= 50", "enabled     = true\n}", "enabled = false\n}")
	w.runTofu(false, "apply", "-auto-approve")
	require.Empty(t, w.usersServed("pay", "true"))
	require.Contains(t, w.flagJSON("pay"), `"weight":10000`)
}

func TestMerge_KeepsStopThatRestoredTheConfiguredValue(t *testing.T) {
	w := applyDriftConfig(t)
	w.runCLI("flag", "set", "pay", "--split", "on=50%")
	w.runCLI("flag", "set", "pay", "--split", "on=25%")
	w.replaceInConfig("= 25", "= 50")
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.pay"], "would undo a newer write")
}

func TestMerge_KeepsDeletion(t *testing.T) {
	w := applyDriftConfig(t)
	w.runCLI("flag", "delete", "pay")
	kept := w.apply()
	require.Empty(t, kept.changes)
	require.Contains(t, kept.warnings["hoist_flag.pay"], "was deleted outside Terraform")
	w.replaceInConfig("= 25", "= 100")
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.pay"], "-replace")
	require.NotContains(t, w.runCLI("flag", "list"), "pay")

	w.apply("-replace=hoist_flag.pay")
	require.Len(t, w.usersServed("pay", "true"), 100)
}

// The states of earlier providers lack the revision of the last apply.
func TestMerge_StateWithoutRevisionNeedsNoChange(t *testing.T) {
	w := applyDriftConfig(t)
	w.replaceInConfig("= 25", "= 10")
	w.apply()
	w.runCLI("segment", "remove", "beta", "user-1")
	state, err := os.ReadFile(filepath.Join(w.dir, "terraform.tfstate"))
	require.NoError(t, err)
	private := regexp.MustCompile(`,\s*"private":\s*"[^"]*"`)
	require.True(t, private.Match(state))
	w.writeFile("terraform.tfstate", string(private.ReplaceAll(state, nil)))
	require.Empty(t, w.plan().changes)

	w.replaceInConfig("= 10\n", "= 100\n", `"first"`, `"second"`)
	w.apply()
	require.Len(t, w.usersServed("pay", "true"), 100)
	require.Equal(t, []int{2}, w.usersServed("export", "true"))
}

func TestMerge_DoesNotReleaseKeptDefault(t *testing.T) {
	w := applyDriftConfig(t)
	w.replaceInConfig("enabled     = true\n}", "enabled = false\n}")
	w.apply()
	w.runCLI("flag", "set", "pay", "--default", "on")
	w.replaceInConfig("enabled = false", "enabled = true")
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.pay"], "state those values in the configuration")
	require.Empty(t, w.usersServed("pay", "true"))

	w.replaceInConfig(`{ split = { on = "${local.percent}%", off = "${100 - local.percent}%" } }`, `"on"`)
	w.replaceInConfig("= local.enabled\n", "= local.enabled\nforce_enable = true\n")
	w.apply()
	require.Len(t, w.usersServed("pay", "true"), 100)
}

// Terraform replaces an ignored attribute by that of the state, so the provider cannot tell it from a declared one.
func TestMerge_IgnoredEnableReleasesNothing(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "pay" {
  environment = "dev"
  key         = "pay"
  type        = "boolean"
  default     = jsonencode("off")
  lifecycle { ignore_changes = [enabled] }
}`)
	w.apply()
	w.runCLI("flag", "enable", "pay")
	w.replaceInConfig(`"off"`, `"on"`)
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.pay"], "ignore_changes")
	require.Empty(t, w.usersServed("pay", "true"))

	w.replaceInConfig(`lifecycle { ignore_changes = [enabled] }`, `enabled = true`)
	w.apply()
	require.Len(t, w.usersServed("pay", "true"), 100)
	w.runCLI("flag", "disable", "pay")
	w.apply()
	require.Empty(t, w.usersServed("pay", "true"))
}
