package provider_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// manualExample returns the first HCL block after a heading of the manual.
func manualExample(t *testing.T, path, heading string) string {
	page, err := os.ReadFile("../../../../docs/" + path)
	require.NoError(t, err)
	return string(regexp.MustCompile("(?s)## " + heading + "\n.*?```hcl\n(.*?)```").FindSubmatch(page)[1])
}

func newWorkspaceWithGuardExample(t *testing.T) *workspace {
	w := newWorkspace(t)
	w.writeConfig(manualExample(t, "guides/terraform.md", "Creating a protected, guarded environment"))
	w.env = []string{"TF_VAR_prometheus=" + receiverURL}
	return w
}

func TestPolicy_GuardedEnvironmentAppliesAndIsDestroyed(t *testing.T) {
	w := newWorkspaceWithGuardExample(t)
	w.replaceInConfig(`key = "live"`, `guard = "1h"`+"\n"+`key = "live"`)
	require.Regexp(t, `hoist_environment_policy.* @ guard =`, w.runTofu(false, "plan").errors["hoist_environment.live"])
	w.replaceInConfig(`guard = "1h"`, "")
	require.Len(t, w.apply().changes, 4)
	policy := w.runCLI("env", "policy", "live")
	require.Regexp(t, `(?s)protected +yes.*rollouts +templates.*guard +15m`, policy)
	require.Empty(t, w.plan().changes)

	w.runCLI("env", "policy", "live", "--approvals", "5", "--guard", "off")
	w.replaceInConfig(`key = "live"`, "key = \"live\"\nforce_destroy = true")
	require.Equal(t, map[string]string{"hoist_environment_policy.live": "update", "hoist_environment.live": "update"}, w.apply().changes)
	require.Equal(t, policy, w.runCLI("env", "policy", "live"))

	w.apply("-destroy")
	require.NotContains(t, w.runCLI("env", "list"), "live")
}

func TestPolicy_ProductionIsProtectedAfterItsContents(t *testing.T) {
	w := newWorkspaceWithGuardExample(t)
	w.replaceInConfig(`key = "live"`, "key = \"production\"\nexisting = true\nprotected = false\nlifecycle { ignore_changes = all }",
		`guard       = "15m"`, "guard = \"15m\"\nforce_destroy = true")
	w.apply()
	require.Regexp(t, `(?s)protected +yes.*guard +15m`, w.runCLI("env", "policy", "production"))
	require.Empty(t, w.plan().changes)
	w.apply("-destroy")
	require.NotContains(t, w.runCLI("flag", "list", "-e", "production"), "checkout")
}

func TestPolicy_IsNeverResetByTheEnvironment(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_environment" "x" {
  key       = "qa"
  protected = true # inline
}`)
	w.apply()
	w.writeFile("policy.tf", `
resource "hoist_environment_policy" "x" {
  environment        = hoist_environment.x.key
  protected          = true
  required_approvals = 2
}`)
	w.replaceInConfig("protected = true # inline", "protected = false # inline")
	require.Contains(t, w.requireApplyFails().errors["hoist_environment_policy.x"], "Two resources manage the policy of qa")

	w.replaceInConfig("protected = false # inline", "")
	require.Contains(t, w.apply("-target=hoist_environment.x").warnings["hoist_environment.x"], "stays as it is")
	require.Regexp(t, `protected +yes`, w.runCLI("env", "policy", "qa"))
	w.apply()

	require.NoError(t, os.Remove(filepath.Join(w.dir, "terraform.tfstate")))
	w.writeFile("imports.tf",
		"import {\n to = hoist_environment.x\n id = \"qa\"\n}\nimport {\n to = hoist_environment_policy.x\n id = \"qa\"\n}")
	require.Equal(t, "import", w.apply().changes["hoist_environment_policy.x"])
	require.Regexp(t, `(?s)protected +yes.*approvals +2`, w.runCLI("env", "policy", "qa"))
	require.Empty(t, w.plan().changes)
}

func TestApply_NamesThePolicySettingThatRequiresApproval(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_segment" "x" {
  environment = "dev"
  key         = "vip"
  owner       = "payments"
  include     = ["ann"]
}
resource "hoist_template" "x" {
  environment = "dev"
  key         = "slow"
  plan        = jsonencode({ steps = [{ setWeight = 100 }, { hold = "1h" }], analysis = "none" })
}
resource "hoist_token" "x" {
  kind         = "server"
  environments = ["dev"]
  owner        = ""
}`)
	w.apply()
	w.writeFile(
		"rank.yaml",
		`flags: [{key: rank, type: boolean, owner: search, default: "off", rules: [{id: r, if: [{operator: segment, values: [vip]}], then: "on"}]}]`,
	)
	w.runCLI("apply", "rank.yaml")
	w.runCLI("env", "policy", "dev", "--team-approval", "--rollouts", "templates")
	w.replaceInConfig(`"ann"`, `"bob"`, `"1h"`, `"2h"`)
	o := w.requireApplyFails()
	require.NotContains(t, o.changes, "hoist_token.x", "an empty owner is an omitted one")
	require.Regexp(t, `(?s)owner search.*team_approval = false`, o.errors["hoist_segment.x"])
	require.Contains(t, o.errors["hoist_template.x"], `rollouts = "direct"`)
	require.NotRegexp(t, `protected = false|--change`, o.errors["hoist_segment.x"]+o.errors["hoist_template.x"])
}

func TestPolicy_DefaultApprovalOfProtectedFirstEnvironmentIsNoDifference(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_environment_policy" "x" {
  environment = "dev"
  protected   = true
}`)
	w.apply()
	require.Empty(t, w.plan().changes)
	w.runCLI("env", "policy", "dev", "--approvals", "0")
	require.NotEmpty(t, w.plan().changes)
}
