package provider_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestManual_ExampleAppliesAndIsDestroyed(t *testing.T) {
	w := newWorkspace(t)
	w.writeFile("main.tf", manualExample(t, "guides/terraform.md", "Example"))
	w.env = []string{"TF_VAR_slack_url=" + receiverURL + "/private-path", "TF_VAR_prometheus=" + receiverURL}

	applied := w.apply()
	require.Len(t, applied.changes, 10)
	require.Empty(t, w.plan().changes)
	secret := w.stateAttribute("hoist_token.backend", "secret")
	w.tenant = "shop"
	require.Contains(t, w.runCLI("eval", "new-checkout", "-e", "qa", "-c", "targetingKey=user-7", "--token", secret), "true")
	require.Contains(t, w.runCLI("env", "policy", "production", "-o", "json"), "release-managers")

	shown, err := w.command("tofu", "show", "-no-color").Output()
	require.NoError(t, err)
	require.Contains(t, string(shown), "hoist_notification_target")
	for _, private := range []string{secret, w.stateAttribute("hoist_trigger.checkout_errors", "secret"), "private-path"} {
		require.NotContains(t, string(shown)+applied.output, private)
	}

	w.replaceInConfig(
		`resource "hoist_flag" "checkout" {`,
		"resource \"hoist_flag\" \"checkout\" {\nforce_destroy = true",
	) // it was evaluated
	w.apply()
	w.apply("-destroy")
	w.tenant = "default"
	require.NotContains(t, w.runCLI("tenant", "list"), "shop")
}

// allResourcesConfig has one resource of each type, in notations that differ from the server's.
const allResourcesConfig = `
resource "hoist_tenant" "x" {
  key = "KEY"
}
resource "hoist_environment" "x" {
  key                = "qa"
  name               = "Quality"
  required_approvals = 0
  approvers          = ["b", "a"]
  approver_scopes    = jsonencode({ a = { terms = ["owner:web", "key:a*"] } })
  team_approval      = true
  editors_may_kill   = true
  max_step           = 12.3
  guard              = "off"
  depends_on         = [hoist_tenant.x]
}
resource "hoist_token" "x" {
  kind       = "admin"
  role       = "editor"
  name       = "ci"
  owner      = "ci"
  groups     = ["z", "y"]
  scope      = ["owner:payments", "key:a*"]
  expires_in = "90d"
}
resource "hoist_trigger" "x" {
  name        = "alerts"
  environment = "dev"
  action      = "kill"
  flags       = [hoist_flag.x.key]
}
resource "hoist_notification_target" "x" {
  key    = "hook"
  format = "json"
  url    = "RECEIVER/first"
  secret = "0123456789abcdef"
  events = ["rollout.*", "flag.killed"]
}
resource "hoist_template" "x" {
  environment = "dev"
  key         = "slow"
  plan        = jsonencode({ steps = [{ setWeight = 12.5 }, { hold = "90s" }, { setWeight = 100 }, { hold = "1h" }], analysis = "none", rollbackWindow = { rollouts = 2 } })
}
resource "hoist_segment" "x" {
  environment = "dev"
  key         = "beta"
  owner       = "growth"
  include     = ["zoë <&>", "adam"]
  rules       = jsonencode([{ if = [{ attribute = "plan", operator = "in", values = ["<team>", 1.50], negate = false }] }])
}
resource "hoist_flag" "x" {
  environment = "dev"
  key         = "theme"
  type        = "object"
  enabled     = false
  tags        = ["web", "design", "web"]
  annotations = { source = "terraform" }
  metadata    = jsonencode({ tier = 1 })
  schema      = jsonencode({ type = "object" })
  variants    = "{\"light\": {\"z\": 1e3, \"a\": null}, \"dark\": {}}"
  off         = "light"
  rules       = jsonencode([{ id = "beta", if = [{ operator = "segment", values = [hoist_segment.x.key] }], then = "dark" }])
  default     = jsonencode({ split = { light = "87.5%", dark = "12.5%" } })
}
resource "hoist_flag" "plain" {
  environment = "dev"
  key         = "plain"
  type        = "boolean"
  default     = jsonencode("off")
}
`

func applyAllResources(t *testing.T) *workspace {
	w := newWorkspace(t)
	w.writeConfig(strings.ReplaceAll(allResourcesConfig, "KEY", w.tenant+"-other"))
	require.Len(t, w.apply().changes, 9)
	return w
}

func TestResources_ImportMatchesConfiguration(t *testing.T) {
	w := applyAllResources(t)
	ids := map[string]string{"hoist_tenant.x": w.tenant + "-other", "hoist_environment.x": "qa", "hoist_notification_target.x": "hook",
		"hoist_token.x": w.stateAttribute("hoist_token.x", "id"), "hoist_trigger.x": w.tenant +
			"/" + w.stateAttribute("hoist_trigger.x", "id"),
		"hoist_template.x": "dev/slow", "hoist_segment.x": "dev/beta", "hoist_flag.x": w.tenant +
			"/dev/theme", "hoist_flag.plain": "dev/plain"}
	require.NoError(t, os.Remove(filepath.Join(w.dir, "terraform.tfstate")))
	w.replaceInConfig("[hoist_tenant.x]", "[]", "[hoist_segment.x.key]", `["beta"]`) // so that no failure skips another resource

	rejected := w.requireApplyFails("-exclude=hoist_token.x", "-exclude=hoist_trigger.x") // tokens have no key that could collide
	require.Len(t, rejected.errors, 7)
	for address, text := range rejected.errors {
		require.Regexp(t, `already exists: .* Import it with the ID "[^"]*`+ids[address]+`"`, text)
	}

	imports, want := "", map[string]string{}
	for address, id := range ids {
		imports += fmt.Sprintf("import {\n to = %s\n id = %q\n}\n", address, id)
		want[address] = "import"
	}
	want["hoist_notification_target.x"] = "update" // its URL cannot be read
	want["hoist_environment.x"] = "update"         // the server does not report that guard is set explicitly to its default
	w.writeFile("imports.tf", imports)
	require.Equal(t, want, w.apply().changes)
	require.Empty(t, w.plan().changes)
}

func TestResources_RepairDriftAndDeletion(t *testing.T) {
	w := applyAllResources(t)
	require.Empty(t, w.plan().changes)

	w.runCLI("env", "policy", "qa", "--protected") // omitted in the configuration
	w.runCLI("template", "put", "slow", "--default")
	w.callAPI("NotificationService/Update", `{"key":"hook","url":"`+receiverURL+`/second"}`)
	require.Equal(t, map[string]string{
		"hoist_environment.x": "update", "hoist_template.x": "update", "hoist_notification_target.x": "update",
	}, w.apply().changes)
	require.Empty(t, w.plan().changes)

	oldSecret := w.stateAttribute("hoist_token.x", "secret")
	w.runCLI("token", "revoke", w.stateAttribute("hoist_token.x", "id"))
	w.runCLI("token", "revoke", w.stateAttribute("hoist_trigger.x", "id"))
	w.callAPI("NotificationService/Delete", `{"key":"hook"}`)
	w.callAPI("EnvironmentService/Delete", `{"key":"qa"}`)
	w.callAPI("EnvironmentService/Delete", `{"key":"dev"}`)
	w.callAPI("TenantService/Delete", `{"key":"`+w.tenant+`-other"}`)
	w.runCLI("env", "create", "dev")
	w.replaceInConfig("-other", "-another") // the key of a deleted tenant stays taken
	recreated := w.apply().changes
	require.Len(t, recreated, 9)
	for address, action := range recreated {
		require.Equal(t, "create", action, address)
	}
	require.NotEqual(t, oldSecret, w.stateAttribute("hoist_token.x", "secret"))
}

func TestResources_UpdateAndReplace(t *testing.T) {
	w := applyAllResources(t)
	oldToken := w.stateAttribute("hoist_token.x", "id")
	w.runCLI("flag", "enable", "plain")
	w.writeFile("late.tf", `resource "terraform_data" "late" { input = "known at apply" }`)
	w.replaceInConfig(`"90d"`, `"30d"`, `approvers          = ["b", "a"]`, `protected = true`,
		`approver_scopes`, `#`, `"90s"`, `"2m"`, `"adam"`, `terraform_data.late.output`,
		`format = "json"`, `format = "slack"`, `secret = "0123456789abcdef"`, ``, `"87.5%", dark = "12.5%"`, `"50%", dark = "50%"`,
		`"terraform" }`, `terraform_data.late.output }`, `jsonencode("off")`, "jsonencode(\"on\")\n enabled = true")
	require.Equal(t, map[string]string{
		"terraform_data.late": "create", "hoist_token.x": "replace", "hoist_environment.x": "update", "hoist_template.x": "update",
		"hoist_segment.x": "update", "hoist_notification_target.x": "update", "hoist_flag.x": "update", "hoist_flag.plain": "update",
	}, w.apply().changes)
	require.Contains(t, w.callAPI("TokenService/Get", `{"id":"`+oldToken+`"}`), "revokedAt")
	require.Contains(t, w.flagJSON("theme"), `"weight":50000`)
	require.Contains(t, w.flagJSON("plain"), `"enabled":true`)
	require.NotContains(t, w.callAPI("NotificationService/Get", `{"key":"hook"}`), "secretRevision")
	require.NotContains(t, w.callAPI("EnvironmentService/List", `{}`), "approver")

	w.replaceInConfig(`"30d"`, `"720h"`, `["z", "y"]`, `["y", "z"]`, `"2m"`, `"120s"`, `jsonencode("on")`, `jsonencode({ variant = "on" })`)
	require.Empty(t, w.plan().changes, "another notation is not a change")

	w.replaceInConfig(`"Quality"`, "\"Renamed\"\ntenant = \""+w.tenant+`"`)
	w.env = []string{"HOIST_TENANT=default"}
	errors := w.runTofu(false, "plan").errors
	require.Contains(t, errors["hoist_environment.x"], "Cannot change name")
	require.Contains(t, errors["hoist_segment.x"], "The provider's tenant has changed")
}

func TestApply_KeepsEditsMadeAfterThePlan(t *testing.T) {
	w := applyAllResources(t)
	w.replaceInConfig(`12.3`, `20`, `"90s"`, `"2m"`, `"adam"`, `"bob"`, `"flag.killed"`,
		`"flag.*"`, `key         = "plain"`, `key = "renamed"`)
	w.plan("-out=saved")
	w.runCLI("env", "policy", "qa", "--protected")
	w.runCLI("flag", "enable", "plain")
	w.runCLI("segment", "add", "beta", "eve")
	w.runCLI("template", "put", "slow", "--default")
	w.callAPI("NotificationService/Update", `{"key":"hook","url":"`+receiverURL+`/second"}`)

	errors := w.requireApplyFails("saved").errors
	require.Regexp(t, "^protected of .* changed after the plan was made", errors["hoist_environment.x"])
	require.Regexp(t, "^default of .* changed after the plan was made", errors["hoist_template.x"])
	require.Regexp(t, "^url of .* changed after the plan was made", errors["hoist_notification_target.x"])
	require.Regexp(t, "flag .*plain changed after the plan was made", errors[""]) // a deletion has no address
	require.Contains(t, w.flagJSON("plain"), `"enabled":true`)
	require.Regexp(t, "(?s)bob.*eve|eve.*bob", w.runCLI("segment", "get", "beta", "-o", "json"))
}

func TestDestroy_KeepsUnmanagedContent(t *testing.T) {
	w := newWorkspace(t)
	other := w.tenant + "-other"
	w.writeConfig(`
resource "hoist_tenant" "x" {
  key = "` + other + `"
  # force
}
resource "hoist_environment" "x" {
  key = "qa"
  # force
}`)
	w.apply()
	w.runCLI("flag", "create", "manual", "-e", "qa")
	w.runCLI("flag", "create", "manual", "--tenant", other)
	errors := w.requireApplyFails("-destroy").errors[""]
	require.Contains(t, errors, "Environment qa is not empty")
	require.Contains(t, errors, "Tenant "+other+" is not empty")

	w.replaceInConfig("# force", "force_destroy = true")
	w.apply()
	w.apply("-destroy")
	require.NotContains(t, w.runCLI("env", "list"), "qa")
	require.NotContains(t, w.runCLI("tenant", "list"), other)
}
