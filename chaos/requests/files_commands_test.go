package requests

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// scriptItems are in the files of every history. No commit changes them, so they need no model.
const scriptItems = `flags:
  - key: other
    type: string
    enabled: true
    variants: {a: a, b: b, c: c}
    "off": c
    rules: [{id: listed, if: [{operator: segment, values: [others]}], then: b}, {id: g1, if: [{attribute: group, operator: in, values: [g1]}], then: b}]
    default: a
segments:
  - {key: others, include: [g1, m1]}
`

// commandScripts are sequences of commands on scriptItems. Each ends without a kill, a schedule, a rollout or an experiment. $ID is the
// last ID that a command has printed, and $REVISION the first revision.
var commandScripts = []string{
	"flag disable other; flag enable other; flag set other --default b; flag target other c t1; flag undo other",
	"flag rule add other --if group=g2 --then c; flag rule disable other listed; flag rule enable other listed; flag rule remove other listed",
	"flag set other --default c; flag edit other --yes; flag archive other --yes; flag restore other --revision $REVISION",
	"flag kill other --reason errors; flag unkill other; flag delete other --yes; segment delete others",
	"flag create other-new --enabled --default on; flag delete other-new --yes; import --from flagd $FLAGD --force",
	"segment add others m2; segment remove others m1; segment edit others --yes; segment set others --include t1; " +
		"segment restore others --revision $REVISION",
	"segment create others-new --include t1; segment delete others-new",
	"flag set other --default b; flag disable other; env revert --at $REVISION --yes",
	"flag schedule create other --disable --at 2099-01-01T00:00:00Z; flag schedule pause $ID; flag schedule resume $ID; " +
		"flag schedule delete $ID",
	"rollout start -f $PLAN; rollout pause other; rollout resume other; rollout abort other --reason errors; rollout retry other; " +
		"rollout skip other --reason verified; rollout promote other --full --reason verified",
	"rollout start -f $GATED; rollout approve other --token $APPROVER; rollout abort other --reason errors; rollout dismiss other",
	"metric put sales --event purchase; experiment create $NAME --flag other --split a,b --metric sales; experiment start $NAME; " +
		"experiment pause $NAME; experiment resume $NAME; experiment ship $NAME b --reason decided",
	"metric put sales --event purchase; experiment create $NAME --flag other --split a,b --metric sales; experiment start $NAME; " +
		"experiment keep $NAME --reason decided",
	"route create shop --flag other --user X-User --to a=v1,b=v2,c=v3; route set shop --flag other --user X-ID --to a=v1,b=v2,c=v3; " +
		"route set-split shop a=50%,b=50%; route delete shop",
	"flag disable other --change stop; change approve $ID --token $APPROVER; change apply $ID",
	"flag disable other --change later; change schedule $ID --at 2099-01-01T00:00:00Z; change cancel $ID",
	"flag set other --default b --change launch --start-at 2099-01-01T00:00:00Z; flag kill other --reason errors; " +
		"change resume $ID --yes; change cancel $ID; flag unkill other",
	"flag set other --default b -e $SOURCE; promotion create $SOURCE $TARGET --flag other --validate --force; " +
		"promotion approve $ID --token $APPROVER; promotion execute $ID; promotion rollback $ID --comment errors",
	"flag set other --default b -e $SOURCE; promotion create $SOURCE $TARGET --flag other --validate --force; " +
		"promotion schedule $ID --at 2099-01-01T00:00:00Z; promotion cancel $ID",
	"env create $NAME; env delete $NAME --yes",
	"env freeze --flag other --reason review; env unfreeze --flag other",
}

// unscriptedCommands lists the writes that need no script, by prefix, with the reason.
var unscriptedCommands = map[string][]string{
	"every history uses it": {"apply", "env create", "env policy", "template put"},
	"it changes no result itself": {
		"change comment",
		"change edit",
		"change open",
		"change reject",
		"change request-",
		"promotion reject",
		"promotion validate",
		"cluster finalize",
		"env budget",
		"env order",
		"experiment archive",
		"experiment delete",
		"experiment set",
		"guard accept",
		"guard cancel",
		"guard measure",
		"member",
		"metric delete",
		"notification",
		"template delete",
		"tenant create",
		"token",
	},
	"it replaces or deletes all environments, and so ends a history": {"cluster restore", "tenant delete"},
}

var (
	scriptIDPattern = regexp.MustCompile(requestIDPattern.String() + `|\bs\d+\b`)
	revisionPattern = regexp.MustCompile(`at revision (\d+)`)
)

// runScript runs commands with merges between them. With --keep-drift, no merge may change the results of scriptItems. Without it, the only
// merge follows the last command, and must name what it undoes.
func (h *gitHistory) runScript(script string) {
	h.counter++
	h.writeFile(".editor", "#!/bin/sh\nsed s/g1/g2/g \"$1\" > \"$1.new\" && mv \"$1.new\" \"$1\"\n")
	variables := map[string]string{
		"$SOURCE":   h.source(),
		"$TARGET":   h.environment,
		"$APPROVER": h.server.tokens[approver],
		"$NAME":     "test-" + h.encode(h.counter),
		"$PLAN":     h.writePlan("other", "b"),
		// The first hold keeps the controller from raising the weight while a merge is being checked.
		"$GATED": h.writeFile(".gated.yaml", "{kind: RolloutPlan, name: gated, flag: other, target: {variant: b}, analysis: none, "+
			"steps: [{gates: [{name: review, approval: {count: 1}}]}, {hold: 1h}, {setWeight: 50}, {hold: 1h}]}"),
		"$FLAGD": h.writeFile(".flagd.json",
			`{"flags": {"other": {"state": "ENABLED", "variants": {"a": "a", "b": "b"}, "defaultVariant": "b"}}}`),
	}
	commands := strings.Split(script, "; ")
	for i, command := range commands {
		for name, value := range variables {
			command = strings.ReplaceAll(command, name, value)
		}
		output := h.mustRun(admin, strings.Fields(command)...)
		if id := scriptIDPattern.FindString(output); id != "" {
			variables["$ID"] = id
		}
		if revision := revisionPattern.FindStringSubmatch(output); revision != nil && i == 0 {
			variables["$REVISION"] = revision[1]
		}
		// A revert of the environment would also revert the merges since.
		if i == len(commands)-1 || h.keepsDrift && !strings.Contains(script, "env revert") && h.random.IntN(2) == 0 {
			h.mergeBesideScript()
		}
	}
	h.mustRun(admin, "apply", filepath.Join(h.folder, "other.yaml"), "--force")
}

func (h *gitHistory) mergeBesideScript() {
	results := func() map[string]string {
		all := h.served(h.environment, probeUsers, true)
		maps.DeleteFunc(all, func(name, result string) bool { return !isScriptResult(name, result) })
		return all
	}
	before, reports := results(), h.merge(h.head())
	if h.keepsDrift {
		require.Equal(h.t, before, results(), "VIOLATION: the merge changed an item that its commit did not change")
	} else if !maps.Equal(before, results()) {
		for _, report := range reports {
			require.Regexp(h.t, `others? was \w+ by admin`, report, "VIOLATION: a write was undone in silence")
		}
	}
}

// The histories choose scripts at random. This test runs each of them, and fails for a write command that no script has.
func TestFiles_ScriptsUseEveryCommandThatChangesResults_Long(t *testing.T) {
	if testing.Short() {
		t.Skip("starts processes")
	}
	s := startServer(t, findBinary(t))
	scripted := "; " + strings.Join(commandScripts, "; ")
	exempt := slices.Concat(slices.Collect(maps.Values(unscriptedCommands))...)
	commands := listWriteCommands(t, s)
	require.Contains(t, commands, "flag rule add")
	for _, command := range commands {
		if strings.Contains(scripted, "; "+command+" ") {
			t.Log("used: hoist", command)
		} else if !slices.ContainsFunc(exempt, func(prefix string) bool { return strings.HasPrefix(command, prefix) }) {
			t.Errorf("no random test uses hoist %s; add it to commandScripts, or to unscriptedCommands if it changes no result", command)
		}
	}
	const unprotectedWithKeepDrift = 2
	h := startHistory(t, s, unprotectedWithKeepDrift, nil)
	for _, script := range commandScripts {
		t.Run(script[:20], func(t *testing.T) {
			h.t = t
			h.runScript(script)
		})
	}
}

var subcommandPattern = regexp.MustCompile(`(?m)^#+ hoist ([a-z -]+)$`)

// listWriteCommands returns the commands of the generated reference that have the option --dry-run, as every write does.
func listWriteCommands(t *testing.T, s *server) (commands []string) {
	pages, err := filepath.Glob("../../docs/reference/commands/*.md")
	require.NoError(t, err)
	require.NotEmpty(t, pages)
	var reference []byte
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		reference = append(reference, text...)
	}
	for _, heading := range subcommandPattern.FindAllStringSubmatch(string(reference), -1) {
		if strings.Contains(s.mustRun(t, "", strings.Fields("help "+heading[1])...), "  --dry-run ") {
			commands = append(commands, heading[1])
		}
	}
	return commands
}
