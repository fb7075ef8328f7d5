package effect

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// Frequent parts of sentences.
const (
	getOn, getOff = " get `on` instead of `off`.", " get `off` instead of `on`."
	proUsers      = "Users whose `plan` is `pro`"
	turnsOn       = "Everyone gets `on` instead of `off`."
	turnsOff      = "Everyone gets `off` instead of `on`."
)

// Frequent clauses.
var (
	isPro    = clauseJSON("plan", "in", `"pro"`)
	isTeam   = clauseJSON("plan", "in", `"team"`)
	isAdult  = clauseJSON("age", "gte", "18")
	isGerman = clauseJSON("country", "in", `"de"`)
	hasPlan  = `{"attribute":"plan","operator":"exists"}`
	inBeta   = segmentsJSON(`"beta"`)
)

// effectCase is a write and the expected text about it.
type effectCase struct {
	name, want string
	commands   []fsm.Command // the last is the write
}

func newCase(name, want string, commands ...fsm.Command) effectCase {
	return effectCase{name, want, commands}
}

// checkSentences compares the sentence of flag f, which is empty if the write does not affect the flag.
func checkSentences(t *testing.T, cases ...effectCase) {
	t.Helper()
	checkEffects(t, func(e *Effect) string { return sentenceOf(e, "f") }, cases)
}

func checkSummaries(t *testing.T, cases ...effectCase) {
	t.Helper()
	checkEffects(t, func(e *Effect) string { return e.Summary }, cases)
}

// checkEffects compares a text of each effect. The evaluator must also confirm the rows about what flag f serves at present.
func checkEffects(t *testing.T, textOf func(*Effect) string, cases []effectCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t)
			write := n.applyAll(c.commands...)
			e := Describe(n.store.State(), write.WriteEffect, Options{Now: today})
			if got := textOf(e); got != c.want {
				t.Errorf("\ngot  %s\nwant %s", got, c.want)
			}
			claimChecker{t, c.want, tableContexts(), write.before.Snapshot(), n.devEnv().Snapshot()}.checkPresent(e, write.WriteEffect, "f")
		})
	}
}

// appliedWrite is a write with the environment that preceded it.
type appliedWrite struct {
	*fsm.WriteEffect
	before *fsm.Environment
}

// applyAll applies the commands, and returns the last one as a preview sees it.
func (n *node) applyAll(commands ...fsm.Command) appliedWrite {
	n.t.Helper()
	var before *fsm.Environment
	for i, c := range commands {
		before = n.devEnv()
		if err := n.apply(c); err != nil {
			n.t.Fatalf("command %d: %v", i, err)
		}
	}
	return appliedWrite{fsm.EffectBetween(before, n.devEnv()), before}
}

func sentenceOf(e *Effect, key string) string {
	if at := slices.IndexFunc(e.Flags, func(f Flag) bool { return f.Key == key }); at >= 0 {
		return e.Flags[at].Sentence
	}
	return ""
}

var tableContexts = sync.OnceValue(func() []*evaluator.Context {
	return append(sampleContexts(), parseUser(`{"targetingKey":"u0","plan":"pro","age":30,"country":"de","org":"acme"}`),
		parseUser(`{"targetingKey":"u1","plan":"free","age":10,"country":"de","org":"u0"}`),
		parseUser(`{"plan":"PRO","age":18,"country":"fr","org":"globex"}`))
})

func parseUser(context string) *evaluator.Context {
	user := &evaluator.Context{}
	if err := evaluator.ParseContext([]byte(context), user); err != nil {
		panic(err)
	}
	return user
}

func batchOf(commands ...fsm.Command) fsm.Command { return fsm.Batch{Scope: dev, Commands: commands} }

// stringsJSON returns the space-separated words as the elements of a JSON array.
func stringsJSON(words string) string {
	var quoted []string
	for word := range strings.FieldsSeq(words) {
		quoted = append(quoted, strconv.Quote(word))
	}
	return strings.Join(quoted, ",")
}

func keysJSON(keys string) string { return clauseJSON(targetingKey, "in", stringsJSON(keys)) }

func servesJSON(flag, variants string) string {
	return clauseJSON(flag, "prerequisite", stringsJSON(variants))
}

// withField adds a field to a JSON object.
func withField(object, field string) string {
	return strings.TrimSuffix(object, "}") + "," + field + "}"
}

func negatedJSON(clause string) string { return withField(clause, `"negate":true`) }

func requiresField(flag, variants string) string {
	return fmt.Sprintf(`"prerequisites":[{"flag":%q,"variants":[%s]}],`, flag, stringsJSON(variants))
}

// serveJSON accepts a variant, or weights such as "on=10 off=90". In weights, an empty variant continues with the next rule, and by, salt
// and missing set those fields of the split.
func serveJSON(serve string) string {
	if !strings.Contains(serve, "=") {
		return `{"variant":"` + serve + `"}`
	}
	var fields string
	var weights []string
	for part := range strings.FieldsSeq(serve) {
		name, value, _ := strings.Cut(part, "=")
		if percent, err := strconv.ParseFloat(value, 64); err == nil {
			weights = append(weights, fmt.Sprintf(`{"variant":%q,"weight":%.0f}`, name, percent*1000))
		} else {
			fields += fmt.Sprintf(`%q:%q,`, name, value)
		}
	}
	return `{"split":{` + fields + `"weights":[` + strings.Join(weights, ",") + `]}}`
}

func ruleJSON(id, serve string, clauses ...string) string {
	return `{"id":"` + id + `","if":[` + strings.Join(clauses, ",") + `],"then":` + serveJSON(serve) + `}`
}

// putEnabled puts an enabled flag. The variant navy has the same value as blue, and the variant bare has none.
func putEnabled(key, fields, fallback string, rules ...string) fsm.Command {
	return putFlagCommand(`{"key":"` + key + `","type":"number","enabled":true,"off":"off","variants":[{"key":"on","value":1},
		{"key":"off","value":0},{"key":"blue","value":2},{"key":"navy","value":2},{"key":"red","value":3},{"key":"bare"}],` +
		fields + rulesField(rules...) + `"default":` + serveJSON(fallback) + `}`)
}

func putF(fallback string, rules ...string) fsm.Command {
	return putEnabled("f", "", fallback, rules...)
}

func putAPI(fallback string, rules ...string) fsm.Command {
	return putEnabled("api", "", fallback, rules...)
}

// putFMatching puts flag f, whose rule r serves on to the users who match the clauses.
func putFMatching(clauses ...string) fsm.Command { return putF("off", ruleJSON("r", "on", clauses...)) }

// putBeta puts the segment beta, with one rule for each condition.
func putBeta(fields string, conditions ...string) fsm.Command {
	var rules []string
	for _, condition := range conditions {
		rules = append(rules, `{"if":[`+condition+`]}`)
	}
	return putSegmentCommand(`{"key":"beta",` + fields + `"rules":[` + strings.Join(rules, ",") + `]}`)
}

func includeField(keys string) string { return `"include":[` + stringsJSON(keys) + `],` }

func excludeField(keys string) string { return `"exclude":[` + stringsJSON(keys) + `],` }

// paddingKeys returns space-separated keys that take at least the given number of bytes in a segment.
func paddingKeys(size int) string {
	var keys strings.Builder
	for i := 0; keys.Len() < size; i++ {
		fmt.Fprintf(&keys, "%0200d ", i)
	}
	return keys.String()
}
