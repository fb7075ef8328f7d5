package provider_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const trialResources = `
resource "hoist_flag" "trial" {
  environment = "dev"
  key         = "trial"
  type        = "boolean"
  description = local.description
  until       = local.until
  rules       = jsonencode([{ id = "targets-on", if = [{ attribute = "targetingKey", operator = "in", values = local.keys }], then = "on" }])
  default     = jsonencode("off")
}
resource "hoist_segment" "trial" {
  environment = "dev"
  key         = "trial"
  description = local.description
  until       = local.until
  include     = local.keys
}
`

func TestEndDates_AreNoDriftAndAreRemovedOnlyIfDeclared(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
locals {
  description = "first"
  keys        = ["acme", "globex", "hooli", "initech"]
  until       = { acme = "2999-01-01T01:00:00+01:00", initech = "2020-01-01T00:00:00Z" }
}` + trialResources)
	count := func(text string) int {
		return strings.Count(w.runCLI("export"), text)
	}
	w.apply()
	for _, add := range [][]string{{"flag", "target", "trial", "on"}, {"segment", "add", "trial"}} {
		w.runCLI(append(add, "globex", "--until", "2998-01-01T00:00Z")...)
		w.runCLI(append(add, "hooli", "--until", "5s")...)
	}
	require.Eventually(t, func() bool { return count("hooli") == 0 }, time.Minute, 200*time.Millisecond)
	require.Empty(t, w.plan().changes)

	w.replaceInConfig("first", "second")
	w.apply()
	require.Equal(t, []int{2, 2, 0, 0}, []int{count("2999-"), count("2998-"), count("hooli"), count("initech")})

	const passed = `, initech = "2020-01-01T00:00:00Z"`
	w.replaceInConfig(passed, "/* cleaned up */")
	require.Equal(t, 2, strings.Count(fmt.Sprint(w.requireApplyFails().errors), "Deleting only its date"))
	require.Zero(t, count("initech"))
	w.replaceInConfig("/* cleaned up */", passed)

	w.replaceInConfig(`acme = "2999-01-01T01:00:00+01:00"`, `hooli = "none"`, "2020-", "2997-")
	w.apply()
	require.Equal(t, []int{0, 2, 2, 2}, []int{count("2999-"), count("2998-"), count("2997-"), count("hooli")})
	require.Empty(t, w.plan().changes)
}

func TestEndDates_AppliedRequestNeedsNoSecondOne(t *testing.T) {
	w := newWorkspace(t)
	w.runCLI("env", "policy", "dev", "--protected")
	w.env = []string{"HOIST_CHANGE_TITLE=trial"}
	approver := w.runCLI("token", "create", "--kind", "admin", "--role", "admin", "--owner", "approver")
	const dated = `{ acme = "2999-01-01T01:00:00+01:00" }`
	for _, step := range []struct {
		until    string
		mentions int // of acme in each item: as a key, and with a date
	}{{dated, 2}, {"null", 1}, {dated, 2}, {`{ acme = "none" }`, 1}, {`{ acme = "2020-01-01T00:00:00Z" }`, 0}} {
		w.writeConfig(`
locals {
  description = "first"
  keys        = ["globex", "acme"]
  until       = ` + step.until + "\n}" + trialResources)
		require.Len(t, w.requireApplyFails().errors, 2, step.until)
		for id := range strings.FieldsSeq(w.runCLI("change", "list", "--open", "-o", "name")) {
			w.runCLI("change", "approve", id, "--token", approver)
			w.runCLI("change", "apply", id)
		}
		for _, kind := range []string{"flag", "segment"} { // the first requests create the objects
			w.writeFile(kind+".tf", "import {\n to = hoist_"+kind+".trial\n id = \"dev/trial\"\n}")
		}
		w.apply()
		require.Empty(t, w.plan().changes, step.until)
		require.Equal(t, 2*step.mentions, strings.Count(w.runCLI("export"), "acme"), step.until)
	}
	w.replaceInConfig(`"acme"]`, `"acme", "hooli"]`, "{ acme", `{ hooli = "2020-01-01T00:00:00Z", acme`)
	warnings := fmt.Sprint(w.plan().warnings)
	require.Equal(t, 2, strings.Count(warnings, `"hooli" (2020-`), warnings)
	w.apply()
}

func TestEndDates_EarlyRemovalDoesNotMakeKeyPermanent(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
locals {
  description = "first"
  keys        = ["initech", "acme", "globex", "hooli"]
  until       = null
}` + trialResources)
	w.apply()
	w.runCLI("flag", "target", "trial", "on", "acme", "--until", "14d")
	w.runCLI("segment", "add", "trial", "acme", "--until", "14d")
	w.runCLI("flag", "target", "trial", "on", "acme", "globex", "--remove")
	w.runCLI("segment", "remove", "trial", "acme", "globex")
	w.runCLI("flag", "target", "trial", "on", "hooli", "--until", "2020-01-01T00:00Z", "--yes")
	w.runCLI("segment", "add", "trial", "hooli", "--until", "2020-01-01T00:00Z", "--yes")
	w.runCLI("flag", "target", "trial", "on", "hooli", "--until", "none")
	w.runCLI("flag", "undo", "trial")
	w.apply()
	require.NotRegexp(t, "acme|globex|hooli", w.runCLI("export"))
	require.Empty(t, w.plan().changes)

	w.replaceInConfig("null", `{ hooli = "none" }`)
	w.apply()
	w.runCLI("flag", "undo", "trial")
	w.replaceInConfig(`{ hooli = "none" }`, "null")
	w.apply()
	require.Equal(t, 1, strings.Count(w.runCLI("export"), "hooli"), "only the segment, whose write was not undone")
	require.Empty(t, w.plan().changes)

	w.replaceInConfig("null", `{ acme = "none" }`)
	require.Equal(t, 2, strings.Count(fmt.Sprint(w.requireApplyFails().errors), "would undo a newer write"))
	require.NotContains(t, w.runCLI("export"), "acme")
}

func TestEndDates_RecreationKeepsUndeclaredDates(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
locals {
  description = "first"
  keys        = ["acme", "globex", "hooli"]
  until       = null
}` + trialResources)
	w.apply()
	for _, add := range [][]string{{"flag", "target", "trial", "on"}, {"segment", "add", "trial"}} {
		w.runCLI(append(add, "acme", "--until", "2998-01-01T00:00Z")...)
		w.runCLI(append(add, "hooli", "--until", "5s")...)
	}
	require.Eventually(t, func() bool { return !strings.Contains(w.runCLI("export"), "hooli") }, time.Minute, 200*time.Millisecond)
	w.runCLI("flag", "delete", "trial")
	w.runCLI("segment", "delete", "trial")
	w.apply("-replace=hoist_flag.trial", "-replace=hoist_segment.trial")
	exported := w.runCLI("export")
	require.Equal(t, []int{2, 2}, []int{strings.Count(exported, "2998-"), strings.Count(exported, "globex")})
	require.NotContains(t, exported, "hooli")
	require.Empty(t, w.plan().changes)

	w.writeFile("terraform.tfstate", "")
	for _, kind := range []string{"flag", "segment"} {
		w.writeFile(kind+".tf", "import {\n to = hoist_"+kind+".trial\n id = \"dev/trial\"\n}")
	}
	w.apply()
	require.NotContains(t, w.runCLI("export"), "hooli", "after an import")
	require.Empty(t, w.plan().changes)

	w.replaceInConfig(`, "hooli"`, "/* removed */")
	w.apply()
	w.replaceInConfig("/* removed */", `, "hooli"`)
	w.apply()
	require.Equal(t, 2, strings.Count(w.runCLI("export"), "hooli"), "added on purpose")
}
