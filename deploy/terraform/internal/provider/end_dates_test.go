package provider_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEndDates_AreNoDriftAndAreRemovedOnlyIfDeclared(t *testing.T) {
	w := newWorkspace(t)
	w.writeConfig(`
locals {
  description = "first"
  keys        = ["acme", "globex", "hooli", "initech"]
  until       = { acme = "2999-01-01T01:00:00+01:00", initech = "2020-01-01T00:00:00Z" }
}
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
`)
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
	require.Equal(t, 2, strings.Count(fmt.Sprint(w.plan().warnings), `"initech" has expired`))
	w.replaceInConfig("/* cleaned up */", passed)

	w.replaceInConfig(`acme = "2999-01-01T01:00:00+01:00"`, `hooli = "none"`, "2020-", "2997-")
	w.apply()
	require.Equal(t, []int{0, 2, 2, 2}, []int{count("2999-"), count("2998-"), count("2997-"), count("hooli")})
	require.Empty(t, w.plan().changes)
}
