package requests

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	exitReverted  = 6
	exitDifferent = 8

	namedRollout = "by rollout"
)

func (h *gitHistory) command(user string, args ...string) *exec.Cmd {
	process := exec.CommandContext(h.t.Context(), h.server.binary, args...)
	process.Env = append(h.server.environment(), "HOIST_ADDR="+h.server.address, "HOIST_TOKEN="+h.server.tokens[user],
		"HOIST_ENV="+h.environment, "PATH="+os.Getenv("PATH"), "EDITOR="+filepath.Join(h.folder, ".editor"))
	return process
}

func (h *gitHistory) choose(choices ...string) string { return choices[h.random.IntN(len(choices))] }

func (h *gitHistory) step() {
	switch choice := h.random.IntN(20); {
	case choice < 4:
		h.merge(h.withRandomValue(h.withRandomValue(h.head(), h.choose(valueKeys...)), h.choose(valueKeys...)))
	case choice < 6:
		h.revertCommit()
	case choice < 8:
		h.completeRollout(h.choose(variantFlags...))
	case choice == 8:
		h.releaseAndExport()
	case choice == 9:
		h.export()
	case choice == 10:
		h.disableInEmergency(h.choose(variantFlags...))
	case choice == 11 && h.isPipeline: // without the option, a hotfix is a commit like any other
		h.applyHotfix(h.choose(variantFlags...))
	case choice == 12 && h.beforeReverted == nil:
		h.mergeAndRevertApply()
	case choice == 13 && !h.isProtected && h.kubernetes == nil:
		h.runScript(h.choose(commandScripts...))
	default:
		h.editLive(h.choose(valueKeys...))
	}
	h.requireLiveServed("lost edit")
}

// withRandomValue returns the values with another value for a key. A number is never used twice.
func (h *gitHistory) withRandomValue(values valueSet, key string) valueSet {
	h.counter++
	_, part, _ := splitValueKey(key)
	choices := map[string][]string{
		"enabled": {"", "true"}, "member": {"", "true"}, "rule": {"", "a", "b", "c"}, "target": {"", "a", "b"},
		"field": {strconv.Itoa(h.counter)}, "value": {"", strconv.Itoa(h.counter)},
		"default": {"a", "b", "c", "b=30%,a=70%", "a=20%,b=20%,c=60%", "a=50%,b=40%,c=10%"},
	}[part]
	edited := maps.Clone(values)
	edited[key] = h.choose(slices.DeleteFunc(choices, func(value string) bool { return value == values[key] })...)
	return edited
}

// noteDrift records that a write sets a value, and returns a unique reason for that write.
func (h *gitHistory) noteDrift(key, value string) (reason string) {
	h.counter++
	h.live[key], h.drift[key], h.isEditedLive[itemOf(key)] = value, fmt.Sprintf("reason-%d.", h.counter), true
	return h.drift[key]
}

// editLive changes one value as a user of the CLI or the web UI would.
func (h *gitHistory) editLive(key string) {
	item, part, name := splitValueKey(key)
	if item == "limits" && h.beforeReverted != nil {
		return
	}
	old, value := h.live[key], h.withRandomValue(h.live, key)[key]
	if part == "rule" && old != "" {
		value = ""
	}
	reason := h.noteDrift(key, value)
	setAndRemove := map[string][2][]string{
		"enabled": {{"flag", "enable", item, "--yes"}, {"flag", "disable", item}},
		"member":  {{"segment", "add", item, name}, {"segment", "remove", item, name}},
		"rule":    {{"flag", "rule", "add", item, "--id", name, "--if", "group in " + name, "--then", value}, {"flag", "rule", "remove", item, name}},
		"target":  {{"flag", "target", item, value, name}, {"flag", "target", item, old, name, "--remove"}},
		"default": {{"flag", "set", item, "--default", value}},
		"field":   {{"flag", "set", item, "--value", h.live.limitsJSON()}},
		"value":   {{"flag", "set", item, "--value", value}, {"flag", "delete", item, "--yes"}},
	}[part]
	args := setAndRemove[0]
	switch {
	case value == "":
		args = setAndRemove[1]
	case strings.Contains(value, "%"):
		args[3] = "--split"
	case part == "value" && old == "":
		args = []string{"flag", "create", item, "--kind", "config", "--type", "number", "--value", value}
	}
	output, _, code := h.write(append(args, "--comment", reason)...)
	require.Zero(h.t, code, "a valid command was rejected")
	h.checkAuthorWarned(key, output)
}

// checkAuthorWarned checks that a write has a warning if, and only if, a FlagSet overwrites it. A failure does not end the history.
func (h *gitHistory) checkAuthorWarned(key, output string) {
	isWarned := strings.Contains(output, "overwrite this write")
	isOverwritten := h.kubernetes != nil && !h.keepsDrift && h.live[key] != h.head()[key] && (key != "extra/value" || h.head()[key] != "")
	// hoist cannot know how the files are applied after a hotfix, and a rule that returns may be in another position.
	if isWarned != isOverwritten && (isOverwritten || !h.isAfterHotfix && !strings.Contains(key, "/rule/")) {
		h.t.Errorf("VIOLATION: wrong warning: warned %t, overwritten %t", isWarned, isOverwritten)
	}
}

func (h *gitHistory) disableInEmergency(flag string) {
	if key := flag + "/enabled"; h.live[key] != "" {
		h.checkAuthorWarned(key, h.mustRun(operator, "flag", "disable", flag, "--comment", h.noteDrift(key, "")))
	}
}

func (h *gitHistory) completeRollout(flag string) {
	key := flag + "/default"
	if h.live[flag+"/enabled"] == "" || !slices.Contains(variantKeys, h.live[key]) {
		return
	}
	variant := h.choose(slices.DeleteFunc(slices.Clone(variantKeys), func(v string) bool { return v == h.live[key] })...)
	h.mustRun(operator, "rollout", "start", "-f", h.writePlan(flag, variant))
	h.mustRun(operator, "rollout", "promote", flag, "--full", "--reason", "verified")
	h.live[key], h.drift[key], h.isEditedLive[flag] = variant, namedRollout, true
}

// releaseAndExport completes a rollout of each flag, and exports the results as the warnings advise. One flag then gets its next version,
// while the other has proved bad, so a commit restores its default.
func (h *gitHistory) releaseAndExport() {
	good, earlier := h.random.IntN(2), h.head()
	for _, flag := range variantFlags {
		h.completeRollout(flag)
	}
	h.export()
	h.completeRollout(variantFlags[good])
	commit, bad := maps.Clone(h.head()), variantFlags[1-good]+"/default"
	commit[bad] = earlier[bad]
	h.merge(commit)
}

func (h *gitHistory) writePlan(flag, variant string) string {
	return h.writeFile(".plan.yaml", fmt.Sprintf(`{kind: RolloutPlan, name: release, flag: %s, target: {variant: %s},
  steps: [{setWeight: 20}, {hold: 1h}, {setWeight: 60}, {hold: 1h}],
  analysis: {background: {metrics: [{name: errors, scope: global, interval: 1m, failureCondition: "result > 0", web: {url: %q}}]}}}`,
		flag, variant, h.healthyMetric))
}

// applyHotfix applies a file that is not in the repository, without --keep-drift.
func (h *gitHistory) applyHotfix(flag string) {
	key := flag + "/default"
	reason := h.noteDrift(key, h.withRandomValue(h.live, key)[key])
	file := h.writeFile(".hotfix.yaml", h.encode(object{"flags": []object{h.live.variantFlag(flag)}}))
	_, _, code := h.write("apply", file, "--force", "--comment", reason)
	require.Zero(h.t, code, "a valid command was rejected")
	h.isAfterHotfix = true
}

// revertCommit merges the inverse of one of the last two commits.
func (h *gitHistory) revertCommit() {
	at := max(len(h.commits)-1-h.random.IntN(2), 1)
	h.merge(h.head().withEdit(h.commits[at], h.commits[at-1]))
}

// mergeAndRevertApply merges an edit of "limits", whose apply a guard or an operator then reverts.
func (h *gitHistory) mergeAndRevertApply() {
	if h.merge(h.head()); h.keepsDrift && h.live.limitsJSON() != h.head().limitsJSON() { // so that the next apply writes just this edit
		h.export()
	}
	key, before, live := "limits/field/"+h.choose("x", "y"), h.head(), h.live
	commit := h.withRandomValue(before, key)
	if h.kubernetes != nil || h.random.IntN(2) == 0 {
		h.merge(commit)
		h.mustRun(operator, "flag", "undo", "limits", "--comment", "errors")
	} else {
		h.commit(commit)
		h.record = h.record.withLimitsOf(commit)
		h.applyWithPipeline("--guard", "1s")
		require.Eventually(h.t, func() bool { return maps.Equal(live.results(), h.modelledResults()) }, time.Minute, 100*time.Millisecond)
	}
	h.live, h.beforeReverted, h.drift[key] = live, before, "limits was reverted"
	h.isEditedLive["limits"] = true
}

func (h *gitHistory) commit(files valueSet) {
	h.t.Logf("commit %d: %v", len(h.commits), files)
	h.commits = append(h.commits, files)
	h.writeFile("flags.yaml", h.encode(h.headContent()))
}

func (h *gitHistory) headContent() object {
	return h.head().content(fmt.Sprint("commit ", len(h.commits)))
}

// checkUnchosen checks that an apply which does not keep drift withholds only flags with the result of a rollout, which it does keep.
func (h *gitHistory) checkUnchosen(withheld map[string]bool) {
	for item := range withheld {
		require.Equal(h.t, namedRollout, h.drift[item+"/default"], "VIOLATION: a false conflict in %s", item)
	}
}

// expectedAfterOverwrite returns the environment and the record after the merge of a commit that does not keep drift.
func (h *gitHistory) expectedAfterOverwrite(files valueSet, withheld map[string]bool) (expected, record valueSet) {
	expected = maps.Clone(files)
	for key, name := range h.drift {
		isUnmanaged := h.kubernetes != nil && key == "extra/value" && files[key] == "" // the operator prunes only its own items
		if (name == namedRollout || isUnmanaged) && files[key] == h.record[key] {
			expected[key] = h.live[key]
		}
	}
	kept, record := h.expectedAfterKeeping(files, withheld)
	for _, key := range valueKeys {
		if withheld[itemOf(key)] {
			expected[key] = kept[key]
		}
	}
	return expected, record
}

// merge commits and applies files, and checks what is served and reported. It returns the reports.
func (h *gitHistory) merge(files valueSet) []string {
	before := h.live
	h.commit(files)
	reports, failed := h.applyHead()
	withheld := h.withheldItems()
	require.Equal(h.t, len(withheld) > 0, failed, "VIOLATION: only a withheld item fails the job")
	if h.keepsDrift {
		h.checkWithheld(files, withheld)
		h.live, h.record = h.expectedAfterKeeping(files, withheld)
	} else {
		h.checkUnchosen(withheld)
		h.live, h.record = h.expectedAfterOverwrite(files, withheld)
	}
	expected := h.live
	h.requireLiveServed("the merge did not change exactly what its commit changed")
	for _, key := range slices.Sorted(maps.Keys(h.drift)) {
		for _, report := range reports {
			if before[key] != expected[key] && !strings.Contains(report, h.drift[key]) {
				h.t.Errorf("VIOLATION: a write was undone in silence: %s (%s)", key, h.drift[key])
			}
		}
		if expected[key] == files[key] {
			delete(h.drift, key)
		}
	}
	if !withheld["limits"] {
		h.beforeReverted = nil
	}
	return reports
}

// applyHead applies the files. Each report is what one audience reads, such as the reviewer of the pull request or the approver.
func (h *gitHistory) applyHead() (reports []string, failed bool) {
	if h.isAfterHotfix = false; h.kubernetes != nil {
		return h.applyWithOperator()
	}
	return h.applyWithPipeline()
}

// applyWithPipeline runs the commands of the example pipelines.
func (h *gitHistory) applyWithPipeline(applyOptions ...string) (reports []string, failed bool) {
	options := []string{h.folder, "--prune"}
	if h.isPipeline || !h.keepsDrift {
		options = append(options, fmt.Sprint("--keep-drift=", h.keepsDrift))
	}
	comment, code := h.run(editors[0], slices.Concat([]string{"diff", "-o", "markdown"}, options)...)
	require.Contains(h.t, []int{0, exitDifferent, exitConflict, exitReverted}, code)
	if h.isProtected {
		options = append(options, "--supersede")
	}
	job, review, code := h.write(slices.Concat([]string{"apply"}, options, applyOptions)...)
	require.Contains(h.t, []int{0, exitConflict, exitReverted}, code)
	h.outcome = job
	if reports = []string{comment, job}; h.isProtected {
		reports = append(reports, review)
	}
	return reports, code != 0
}

// export exports the environment into the folder, and merges the result.
func (h *gitHistory) export() {
	h.mustRun(editors[0], "export", "-f", h.folder)
	served, empty := h.served(h.environment, manyUsers(), true), fmt.Sprint(h.environment, "-copy-", len(h.commits))
	h.createEnvironment(empty)
	h.mustRun(admin, "apply", h.folder, "-e", empty)
	if !maps.Equal(served, h.served(empty, manyUsers(), true)) {
		h.t.Error("VIOLATION: the export serves something else in an empty environment")
	}

	h.commits, h.drift, h.beforeReverted = append(h.commits, maps.Clone(h.live)), map[string]string{}, nil
	h.record, h.isEditedLive = h.head(), map[string]bool{}
	_, failed := h.applyHead()
	require.False(h.t, failed)
	require.Equal(h.t, served, h.served(h.environment, manyUsers(), true), "VIOLATION: merging an export changed results")
	if h.kubernetes == nil { // a FlagSet is written from the model, with a new description
		require.Contains(h.t, h.mustRun(editors[0], "diff", h.folder, "--prune", "--force"), "matches", "VIOLATION: drift after an export")
	}
}
