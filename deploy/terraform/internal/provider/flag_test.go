package provider_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// startRolloutHeldAt10Percent starts a rollout that waits at 10 %, and returns its ID.
func (w *workspace) startRolloutHeldAt10Percent(flag, target, controls string) string {
	w.t.Helper()
	w.writeFile("plan.yaml", fmt.Sprintf(
		"{kind: RolloutPlan, name: %s, flag: %[1]s, target: {%s}, controls: %q, analysis: none, steps: [{setWeight: 10}, {hold: {}}]}",
		flag, target, controls))
	return regexp.MustCompile(`"id":\s*"([^"]+)"`).FindStringSubmatch(w.runCLI("rollout", "start", "-f", "plan.yaml", "-o", "json"))[1]
}

func (w *workspace) completeRollout(id string) {
	w.t.Helper()
	w.runCLI("rollout", "promote", id, "--full", "--reason", "test")
	w.runCLI("rollout", "status", id, "--wait")
}

const rolloutFlagsConfig = `
locals { description = "first" }
resource "hoist_flag" "color" {
  environment = "dev"
  key         = "color"
  type        = "string"
  description = local.description
  enabled     = true
  variants    = jsonencode({ red = "r", green = "g", blue = "b" })
  off         = "red"
  rules       = jsonencode([{ id = "staff", if = [{ attribute = "staff", operator = "exists" }], then = "red" }])
  default     = jsonencode("red")
}
resource "hoist_flag" "limit" {
  environment = "dev"
  key         = "limit"
  kind        = "config"
  type        = "number"
  description = local.description
  value       = jsonencode(5)
}
`

func TestPlan_IgnoresOrderOfKeysAndValues(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
locals { values = ["a", "b"] }
resource "hoist_flag" "beta" {
  environment = "dev"
  key         = "beta"
  type        = "boolean"
  rules       = jsonencode([{ id = "plans", if = [{ attribute = "plan", operator = "in", values = local.values }], then = "on" }])
  default     = jsonencode("off")
}
resource "hoist_segment" "vip" {
  environment = "dev"
  key         = "vip"
  include     = local.values
  rules       = jsonencode([{ if = [{ attribute = "plan", operator = "in", values = local.values }] }])
}
`)
	w.apply()
	w.replaceInConfig(`["a", "b"]`, `["b", "a"]`)
	require.Empty(t, w.plan().changes)
	w.replaceInConfig(`["b", "a"]`, `["b", "c"]`)
	require.Len(t, w.plan().changes, 2)
}

func TestFlag_DisablesAndEnablesRule(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "beta" {
  environment = "dev"
  key         = "beta"
  type        = "boolean"
  rules       = jsonencode([{ id = "all", disabled = true, then = "on" }])
  default     = jsonencode("off")
}
`)
	w.apply()
	require.Contains(t, w.flagJSON("beta"), `"disabled":true`)
	w.replaceInConfig("disabled = true", "disabled = false")
	w.apply()
	require.NotContains(t, w.flagJSON("beta"), `"disabled"`)
	require.Empty(t, w.plan().changes)

	w.runCLI("flag", "rule", "disable", "beta", "all")
	require.Contains(t, w.plan().warnings["hoist_flag.beta"], "The configuration is behind")
}

func TestFlag_KeepsKill(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(rolloutFlagsConfig)
	w.apply()
	w.runCLI("flag", "kill", "color", "--reason", "incident")
	require.Empty(t, w.plan().changes)

	w.replaceInConfig(`"first"`, `"second"`, `jsonencode("red")`, `jsonencode("blue")`)
	w.apply()
	require.Regexp(t, `"second".*"killed":true`, w.flagJSON("color"))

	w.replaceInConfig(`off         = "red"`, `off = "blue"`)
	rejected := w.requireApplyFails()
	require.Contains(t, rejected.warnings["hoist_flag.color"], "would be rejected now")
	require.Contains(t, rejected.errors["hoist_flag.color"], "change what the kill serves")
	require.Contains(t, w.requireApplyFails("-replace=hoist_flag.color").errors[""], "delete the flag together with its kill")
	require.Regexp(t, `"off":"red".*"killed":true`, w.flagJSON("color"))
}

func TestFlag_InUseNeedsForceDestroy(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(rolloutFlagsConfig)
	w.apply()
	token := w.runCLI("token", "create", "--kind", "server", "--name", "shop", "-e", "dev")
	w.runCLI("eval", "color", "--user", "ann", "--token", token)
	require.Contains(t, w.requireApplyFails("-replace=hoist_flag.color").errors[""], "force_destroy = true")
	w.replaceInConfig(`off         = "red"`, "off = \"red\"\nforce_destroy = true")
	w.apply()
	w.apply("-replace=hoist_flag.color")
}

func TestFlag_CutsAWindowOnlyByALowerValue(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(rolloutFlagsConfig)
	w.apply()
	w.runCLI("flag", "schedule", "create", "color", "--value", "green", "--at", "+3s", "--until", "+1h")
	served := func() string { return w.runCLI("eval", "color", "--user", "ann") }
	require.Eventually(t, func() bool { return strings.Contains(served(), "green") }, time.Minute, 100*time.Millisecond)

	w.replaceInConfig(`jsonencode("red")`, `jsonencode("blue")`)
	w.apply()
	require.Contains(t, served(), "green")

	w.runCLI("flag", "set", "color", "--default", "red")
	w.runCLI("flag", "schedule", "resume", regexp.MustCompile(`\bs\d+\b`).FindString(w.runCLI("flag", "schedule", "list")))
	require.Contains(t, served(), "green")
	w.replaceInConfig(`jsonencode("blue")`, `jsonencode("red")`) // which is stored already
	w.apply()
	require.Contains(t, served(), "red")
}

func TestFlag_RaisedWhileDisabledNeedsForceEnable(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(rolloutFlagsConfig)
	w.apply()
	w.replaceInConfig(`enabled     = true`, `enabled     = false`, `jsonencode("red")`, `jsonencode("green")`)
	w.apply()
	w.replaceInConfig(`enabled     = false`, `enabled     = true`)
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.color"], "force_enable = true")
	require.NotContains(t, w.runCLI("eval", "color", "--user", "ann"), "green")
	w.replaceInConfig(`off         = "red"`, "off = \"red\"\nforce_enable = true")
	w.apply()
	require.Contains(t, w.runCLI("eval", "color", "--user", "ann"), "green")
}

func TestFlag_KeepsLiveAndCompletedRollouts(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(rolloutFlagsConfig)
	w.apply()
	color := w.startRolloutHeldAt10Percent("color", "variant: green", "default")
	limit := w.startRolloutHeldAt10Percent("limit", "value: 7", "default")
	require.Empty(t, w.plan().changes)

	w.replaceInConfig(`"first"`, `"second"`, `jsonencode("red")`, `jsonencode("blue")`)
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.color"], "rollout "+color+" controls its default")
	require.Regexp(t, `"second".*rollout/`+limit, w.flagJSON("limit"))

	// The rollouts complete between the plan and the apply. Only the change that would overwrite a result fails.
	w.replaceInConfig(`"second"`, `"third"`)
	w.plan("-out=saved")
	w.completeRollout(color)
	w.completeRollout(limit)
	require.Regexp(t, `would undo a newer write.*rollout`,
		w.requireApplyFails("saved").errors["hoist_flag.color"])
	require.Regexp(t, `"third".*"value":7`, w.flagJSON("limit"))

	w.completeRollout(w.startRolloutHeldAt10Percent("color", "variant: blue", "rule:staff"))
	w.replaceInConfig(`jsonencode("blue")`, `jsonencode("red")`, `"third"`, `"fourth"`,
		`operator = "exists"`, `operator = "exists", negate = true`)
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.color"], `it would serve "blue"`, "the result was chosen only for staff")
	w.replaceInConfig(`, negate = true`, ``)
	w.apply()
	require.Regexp(t, `"fourth".*"then":\{"variant":"blue"\}.*"default":\{"variant":"green"\}`, w.flagJSON("color"))
	kept := w.plan()
	require.Empty(t, kept.changes)
	require.Equal(t, 2, strings.Count(kept.warnings["hoist_flag.color"], "this is kept"), kept.warnings)
	require.Contains(t, kept.warnings["hoist_flag.limit"], "this is kept")

	// The configuration adopts the results, and can then change them.
	w.replaceInConfig(`jsonencode("red")`, `jsonencode("green")`, `then = "red"`, `then = "blue"`, `jsonencode(5)`, `jsonencode(7)`)
	w.apply()
	require.NotContains(t, w.plan().output, "is behind")
	w.replaceInConfig(`jsonencode("green")`, `jsonencode("blue")`)
	w.apply()
	require.Contains(t, w.flagJSON("color"), `"default":{"variant":"blue"}`)
}

func TestFlag_ProtectedEnvironmentNeedsApproval(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "x" {
  environment = "production"
  key         = "banner"
  type        = "boolean"
  default     = jsonencode("off")
}`)
	approver := w.runCLI("token", "create", "--kind", "admin", "--role", "admin", "--owner", "approver")
	approve := func(o tofuResult) {
		id := regexp.MustCompile(`Change request (\S+) is open`).FindStringSubmatch(o.errors["hoist_flag.x"])
		require.NotNil(t, id, o.errors)
		w.runCLI("change", "approve", id[1], "--token", approver)
		w.runCLI("change", "apply", id[1], "--token", approver)
	}
	rejected := w.requireApplyFails()
	require.Contains(t, rejected.warnings["hoist_flag.x"], "needs approval", "the plan warns")
	require.Regexp(t, "(?s)change_title.*hoist env policy production --tenant "+w.tenant+" --protected=false",
		rejected.errors["hoist_flag.x"])
	require.NotContains(t, w.callAPI("ChangeService/List", `{}`), "banner")

	w.env = []string{"HOIST_CHANGE_TITLE=release 42"}
	opened := w.requireApplyFails()
	require.Contains(t, opened.errors["hoist_flag.x"], `import the flag with the ID "`+w.tenant+`/production/banner"`)
	require.Equal(t, opened.errors, w.requireApplyFails().errors, "a second apply finds the open request")
	approve(opened)

	w.writeFile("imports.tf", "import {\n to = hoist_flag.x\n id = \"production/banner\"\n}")
	w.replaceInConfig(`jsonencode("off")`, `jsonencode("on")`)
	approve(w.requireApplyFails())
	w.apply() // it only updates the state, so it needs no second request
	require.Empty(t, w.plan().changes)
	require.Contains(t, w.callAPI("FlagService/Get", `{"environment":"production","key":"banner"}`), `"default":{"variant":"on"}`)
}

func TestFlag_KeepsDisablesCutsAndReverts(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "pay" {
  environment = "dev"
  key         = "pay"
  type        = "boolean"
  description = "first"
  enabled     = true
  rules       = jsonencode([{ id = "staff", if = [{ attribute = "staff", operator = "exists" }], then = "on" }])
  default     = jsonencode({ split = { on = "25%", off = "75%" } })
}`)
	w.apply()
	w.runCLI("flag", "set", "pay", "--split", "on=60%")
	require.Empty(t, w.plan().changes, "a raise is kept too")
	w.runCLI("flag", "set", "pay", "--split", "on=1%")
	w.runCLI("flag", "rule", "disable", "pay", "staff")
	w.runCLI("flag", "disable", "pay")
	require.Empty(t, w.plan().changes)
	w.replaceInConfig(`"first"`, `"second"`)
	w.apply()
	stored := w.flagJSON("pay")
	require.Regexp(t, `"second".*"disabled":true.*"weight":1000\b`, stored)
	require.NotContains(t, stored, `"enabled":true`)

	w.runCLI("flag", "enable", "pay")
	w.runCLI("flag", "rule", "enable", "pay", "staff")
	w.replaceInConfig(`"25%"`, `"1%"`, `"75%"`, `"99%"`)
	w.apply()
	w.replaceInConfig(`"1%"`, `"50%"`, `"99%"`, `"50%"`)
	w.apply()
	require.Contains(t, w.flagJSON("pay"), `"weight":50000`)
	w.replaceInConfig(`then = "on" }`, `then = "on" }, { id = "beta", if = [{ attribute = "beta", operator = "exists" }], then = "on" }`)
	w.apply()
	w.runCLI("flag", "undo", "pay")
	w.replaceInConfig(`"second"`, `"third"`)
	w.apply()
	require.Contains(t, w.flagJSON("pay"), `"third"`)
	require.NotContains(t, w.flagJSON("pay"), `"beta"`)
}

func TestFlag_KeepsRemovedRulesAndTargets(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "pay" {
  environment = "dev"
  key         = "pay"
  type        = "boolean"
  description = "first"
  enabled     = true
  until       = { bob = "2999-01-01T00:00:00Z" }
  default     = jsonencode("off")
  rules = jsonencode([
    { id = "targets-on", if = [{ attribute = "targetingKey", operator = "in", values = ["ann", "bob"] }], then = "on" },
    { id = "blocked", if = [{ attribute = "blocked", operator = "exists" }], then = "off" },
    { id = "beta", if = [{ attribute = "beta", operator = "exists" }], then = "on" },
    { id = "staff", if = [{ attribute = "staff", operator = "exists" }], then = "on" },
  ])
}`)
	w.apply()
	w.runCLI("flag", "target", "pay", "on", "bob", "--remove")
	w.runCLI("flag", "rule", "remove", "pay", "beta")
	w.runCLI("flag", "target", "pay", "off", "eve")
	require.Empty(t, w.plan().changes)

	w.runCLI("flag", "rule", "remove", "pay", "blocked")
	w.runCLI("flag", "target", "pay", "on", "mallory")
	require.Empty(t, w.plan().changes)
	w.runCLI("flag", "target", "pay", "on", "mallory", "--remove")
	w.replaceInConfig(`"first"`, `"second"`, `"ann", `, `"ann", "carol", `, `attribute = "staff"`, `attribute = "employee"`)
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.pay"], `it would serve "on"`, "blocked employees would gain it")
	w.replaceInConfig(`{ id = "blocked"`, `# { id = "blocked"`)
	w.apply()
	stored := w.flagJSON("pay")
	for _, text := range []string{`"second"`, `"carol"`, `"eve"`, `"employee"`} {
		require.Contains(t, stored, text)
	}
	require.NotRegexp(t, `"bob"|"beta"|"blocked"`, stored)
	require.Empty(t, w.plan().changes)

	w.replaceInConfig(`attribute = "beta"`, `attribute = "tester"`, "2999-", "2998-")
	require.Contains(t, w.requireApplyFails().errors["hoist_flag.pay"], "would undo a newer write")
	require.NotRegexp(t, `"bob"|"tester"`, w.flagJSON("pay"))
}
