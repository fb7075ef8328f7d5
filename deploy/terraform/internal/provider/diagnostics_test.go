package provider_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlan_RejectsInvalidAttributes(t *testing.T) {
	w := newWorkspace(t)
	flag := "environment = \"dev\"\nkey = \"a\"\ntype = \"boolean\"\n"
	pool := "environment = terraform_data.late.output\nkey = \"a\"\nkind = \"config\"\ntype = \"number\"\nvalue = jsonencode(101)\n"
	policy := "key = \"a\"\napprovers = [\"pay\"]\n"
	admin := "kind = \"admin\"\nrole = \"editor\"\n"
	target := "key = \"a\"\nformat = \"slack\"\nurl = \"RECEIVER\"\n"
	cases := []struct{ resource, body, want string }{
		{"flag", flag + `default = "off"`, `write default = jsonencode\(...\) @ default =`},
		{"flag", flag + `default = jsonencode({ split = { on = "10%", off = "80%" } })`, `add up to 90%.* @ default =`},
		{"flag", flag + `rules = jsonencode([{ id = "r", iff = [], then = "on" }])`, `/rules/0/iff: unknown field.* @ rules =`},
		{"flag", flag + `tags = ["a", null]`, `an element is null.* @ tags =`},
		{"flag", flag + `metadata = "{\"a\": 1e999}"`, `finite numbers.* @ metadata =`},
		{"flag", flag + `value = "` + strings.Repeat("[", 100) + strings.Repeat("]", 100) + `"`, `Invalid value.* @ value =`},
		{"segment", "environment = \"\"\nkey = \"a\"", `must not be empty. @ environment =`},
		{"template", "environment = \"dev\"\nkey = \"a\"\nplan = jsonencode({ steps = [{ hold = 5 }] })", `/plan/steps/0/hold.* @ plan =`},
		{"token", `kind = "trigger"`, `a trigger is a hoist_trigger @ kind =`},
		{"token", "kind = \"edge\"\nexpires_in = \"0s\"", `positive duration.* @ expires_in =`},
		{"environment", "key = \"a\"\nrequired_approvals = 1.5", `Invalid required_approvals.* @ required_approvals =`},
		{"flag", pool + `schema = jsonencode({ maximum = 100 })`, `/value: must be at most 100, got 101 @ value =`},
		{"flag", pool + `schema = jsonencode({ maximun = 100 })`, `did you mean "maximum".* @ schema =`},
		{
			"flag", strings.Replace(flag, "boolean", "number", 1) +
				"variants = jsonencode({ big = 2 })\ndefault = jsonencode(\"big\")\nschema = jsonencode({ maximum = 1 })",
			`variant "big": must be at most 1.* @ variants =`,
		},
		{"environment", policy + `approver_scopes = jsonencode({ pay = { terms = ["ownr:payments"] } })`,
			`ownr:payments.* @ approver_scopes =`},
		{"environment", policy + `approver_scopes = jsonencode({ ads = { terms = ["owner:ads"] } })`,
			`not an approver group.* @ approver_scopes =`},
		{"token", admin + "scope = []", `list is empty.* @ scope =`},
		{"token", admin + "environments = []\nname = terraform_data.late.output", `list is empty.* @ environments =`},
		{"token", "kind = \"client\"\nenvironments = [\"dev\"]\norigins = []", `list is empty.* @ origins =`},
		{"trigger", "environment = \"dev\"\naction = \"kill\"\nflags = []", `1 to \d+ flags.* @ flags =`},
		{"environment", "key = \"a\"\napprovers = []", `list is empty.* @ approvers =`},
		{"notification_target", target + "events = []", `list is empty.* @ events =`},
		{"notification_target", target + "environments = []", `list is empty.* @ environments =`},
		{"notification_target", target + "owners = []", `list is empty.* @ owners =`},
		{"token", admin + "scope = [\"checkout.*\"]\nenvironments = [terraform_data.late.output]", `invalid scope term.* @ scope =`},
		{"token", "kind = \"server\"\nenvironments = [\"dev\"]\nact_as = true", ` @ act_as =`},
		{"trigger", "environment = \"dev\"\naction = \"kil\"\nflags = [\"a\"]", `invalid trigger action.* @ action =`},
		{"environment", "key = \"a\"\nmax_step = 101", ` @ max_step =`},
		{"environment_policy", "environment = \"a\"\nmax_step = 0", `0.001 to 100 percent.* @ max_step =`},
		{"tenant", `key = "a b"`, `invalid key.* @ key =`},
	}
	config := "resource \"terraform_data\" \"late\" {\ninput = \"dev\"\n}\n"
	for i, c := range cases {
		config += "resource \"hoist_" + c.resource + "\" \"" + fmt.Sprint("r", i) + "\" {\n" + c.body + "\n}\n"
	}
	w.writeConfig(config)
	errors := w.runTofu(false, "plan").errors
	for i, c := range cases {
		require.Regexp(t, c.want, errors["hoist_"+c.resource+"."+fmt.Sprint("r", i)])
	}
}

func TestApply_ReportsTightenedSchemaAtSchema(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "pool" {
  environment = "dev"
  key         = "pool"
  kind        = "config"
  type        = "number"
  schema      = jsonencode({ maximum = 100 })
  value       = jsonencode(10)
}`)
	w.apply()
	w.runCLI("flag", "schedule", "create", "pool", "--value", "80", "--at", "2099-01-01T00:00:00Z")
	w.replaceInConfig("maximum = 100", "maximum = 50")
	require.Regexp(t, `at most 50, got 80.* @ schema =`, w.requireApplyFails().errors["hoist_flag.pool"])
}

func TestApply_ShowsServerProblemsAndWarningsAtAttributes(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "dangling" {
  environment = "dev"
  key         = "dangling"
  type        = "boolean"
  rules       = jsonencode([{ id = "r", if = [{ operator = "segment", values = ["missing"] }], then = "on" }])
  default     = jsonencode("off")
}
resource "hoist_flag" "suspicious" {
  environment = "dev"
  key         = "suspicious"
  type        = "boolean"
  rules       = jsonencode([{ id = "r", if = [{ attribute = "country", operator = "in", values = ["DE "] }], then = "on" }])
  default     = jsonencode("off")
}
resource "hoist_segment" "x" {
  environment = "dev"
  key         = "all"
  rules       = jsonencode([{ if = [] }])
}
resource "hoist_environment" "x" {
  key        = "qa"
  allow_from = ["nowhere"]
}
resource "hoist_token" "x" {
  kind         = "server"
  environments = ["nowhere"]
}
resource "hoist_notification_target" "x" {
  key      = "chat"
  format   = "slack"
  url      = "RECEIVER"
  severity = "loud"
}`)
	o := w.requireApplyFails()
	require.Regexp(t, `missing.* @ rules =`, o.errors["hoist_flag.dangling"])
	require.Regexp(t, `nowhere.* @ allow_from =`, o.errors["hoist_environment.x"])
	require.Regexp(t, `"nowhere" not found`, o.errors["hoist_token.x"])
	require.Regexp(t, ` @ severity =`, o.errors["hoist_notification_target.x"])
	require.Regexp(t, `/rules/0/if/0.* @ rules =`, o.warnings["hoist_flag.suspicious"])
	require.Regexp(t, `/rules/0.* @ rules =`, o.warnings["hoist_segment.x"])
	require.Equal(t, "qa", w.stateAttribute("hoist_environment.x", "key"),
		"the environment exists without its policy, so the state must have it")
}

func TestPlan_ChecksTheNewObjectOfAReplacement(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
resource "hoist_flag" "x" {
  environment = "dev"
  key         = "checkout"
  type        = "boolean"
  default     = jsonencode("off")
}
resource "hoist_trigger" "x" {
  environment = "dev"
  action      = "kill"
  flags       = [hoist_flag.x.key]
}
resource "hoist_token" "x" {
  kind         = "server"
  name         = "backend"
  environments = ["staging"]
}
resource "hoist_environment" "x" {
  key = "qa"
}
resource "hoist_notification_target" "x" {
  key    = "chat"
  format = "slack"
  url    = "RECEIVER"
}`)
	w.apply()
	listTokens := func() string {
		tokens, _, _ := strings.Cut(w.callAPI("TokenService/List", `{}`), `"position"`) // other tests advance it
		return regexp.MustCompile(`,\s*"lastUsed":\s*"[^"]*"`).ReplaceAllString(tokens, "")
	}
	tokens := listTokens()
	require.Contains(t, tokens, "backend")

	w.replaceInConfig(`"boolean"`, "\"string\"\nvariants = jsonencode({ off = \"a\" })", `"backend"`,
		`"api"`, `"kill"`, `"pause"`, `"chat"`, `"talk"`, `"qa"`, `"test"`)
	valid := w.plan()
	require.Len(t, valid.changes, 5)
	for address, warnings := range valid.warnings {
		require.NotContains(t, warnings, "replacement", address)
	}
	require.Equal(t, tokens, listTokens(), "a plan writes nothing")

	w.writeFile("late.tf", `resource "terraform_data" "late" { input = "known at apply" }`)
	w.replaceInConfig(`"staging"`, `"stagin"`, `[hoist_flag.x.key]`, `["chekout"]`, `"test"`,
		`"production"`, `"`+receiverURL+`"`, `terraform_data.late.output`,
		`variants =`,
		`rules = jsonencode([{ id = "r", if = [{ operator = "segment", values = ["missing"] }], then = "off" }])`+"\nvariants =")
	warnings := w.plan().warnings
	require.Regexp(t, `(?s)would be rejected now.*"stagin" not found`, warnings["hoist_token.x"])
	require.Regexp(t, `(?s)would be rejected now.*chekout`, warnings["hoist_trigger.x"])
	require.Regexp(t, `(?s)would be rejected now.*missing`, warnings["hoist_flag.x"])
	require.NotContains(t, warnings["hoist_flag.x"], "checkout-")
	require.Contains(t, warnings["hoist_environment.x"], "would be rejected now")
	require.Contains(t, warnings["hoist_notification_target.x"], "could not be checked")

	w.replaceInConfig(`terraform_data.late.output`, `"`+receiverURL+`"`, `"slack"`, `"slak"`)
	require.Regexp(t, `slak.* @ format =`, w.runTofu(false, "plan").errors["hoist_notification_target.x"])
}
