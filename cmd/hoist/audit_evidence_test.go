package main

import (
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// quarter holds the tokens of the users who work in production.
type quarter struct {
	t      *testing.T
	tokens map[string]string
}

func (q quarter) run(user string, args ...string) string {
	q.t.Helper()
	hoisttest.UseToken(q.t, q.tokens[user])
	return strings.TrimSpace(mustRun(q.t, args...))
}

func (q quarter) newestRequest() string {
	return strings.Fields(q.run("rita", "change", "list", "-o", "name"))[0]
}

// request lets dana propose a write, which rita approves and applies.
func (q quarter) request(title string, args ...string) {
	q.t.Helper()
	q.run("dana", append(args, "--change", title, "--comment", "ticket of "+title)...)
	id := q.newestRequest()
	q.run("rita", "change", "approve", id)
	q.run("rita", "change", "apply", id)
}

func (q quarter) awaitEvent(verb, flag string) {
	hoisttest.WaitFor(q.t, verb, func() bool { return q.run("vera", "audit", "export", "--verb", verb, "--flag", flag) != "" })
}

// work continues the writes of testdata/audit/record.sh that the auditor asks about. It then makes enough
// requests for the state to forget them.
func (q quarter) work() {
	q.run("admin", "env", "policy", "--protected=false", "--comment", "incident 7")
	q.run("dana", "flag", "set", "search", "--default", "on")
	q.run("admin", "env", "policy", "--protected")
	q.run("admin", "token", "create", "--role", "admin", "--owner", "mallory")
	q.request("New checkout", "rollout", "start", "checkout", "--steps", "25,100", "--hold", "1s", "--no-analysis")
	q.request("=Winter sale", "flag", "schedule", "create", "sale", "--value", "on", "--at", "+40s", "--permanent")
	q.request("Trial access", "segment", "add", "beta", "bob", "--until", "40s")
	q.awaitEvent("rollout.land", "checkout")
	q.run("otto", "flag", "disable", "legacy", "--comment", "errors")
	q.run("rita", "change", "approve", q.newestRequest())
	q.run("otto", "flag", "kill", "checkout", "--reason", "payments fail")
	q.run("dana", "flag", "enable", "legacy", "--change", "Legacy again")
	q.run("rita", "change", "reject", q.newestRequest(), "--comment", "not safe")
	q.run("dana", "flag", "create", "promoted", "--default", "on", "--enabled", "-e", "staging")
	q.run("dana", "promotion", "create", "--from", "staging", "--to", "production", "--flag", "promoted", "--validate", "--notes", "tested")
	promotion := strings.Fields(q.run("rita", "promotion", "list", "-o", "name"))[0]
	q.run("rita", "promotion", "approve", promotion)
	q.run("rita", "promotion", "execute", promotion)
	q.run("otto", "promotion", "rollback", promotion, "--comment", "too early")
	for i := range 1100 {
		q.request(fmt.Sprint("Filler ", i), "flag", "set", "filler", "--description", fmt.Sprint(i))
	}
	q.awaitEvent("schedule.move", "sale")
	hoisttest.WaitFor(q.t, "the end date", func() bool { return q.run("vera", "audit", "export", "--verb", "segment.expire") != "" })
}

type evidenceFile []map[string]string

func parseEvidenceFile(t *testing.T, text string) (file evidenceFile) {
	text, hasMark := strings.CutPrefix(text, "\ufeff")
	require.True(t, hasMark, "Excel needs the byte order mark")
	lines, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	require.NoError(t, err)
	for _, line := range lines[1:] {
		row := map[string]string{}
		for i, name := range lines[0] {
			row[name] = line[i]
		}
		file = append(file, row)
	}
	return file
}

// where returns the columns of the rows in production, or in no environment, that have the given action and target. Targets are prefixes.
func (f evidenceFile) where(action, target string, columns ...string) (rows []string) {
	for _, row := range f {
		isInScope := row["environment"] == "" || row["environment"] == "production"
		if isInScope && row["action"] == action && strings.HasPrefix(row["target"], target) {
			var cells []string
			for _, name := range columns {
				cells = append(cells, row[name])
			}
			rows = append(rows, strings.Join(cells, " | "))
		}
	}
	return rows
}

func TestAuditExport_AnswersAnAuditorFromTheArchive_Long(t *testing.T) {
	isolateConfig(t)
	data, tokens := unpackReleasedDir(t, "testdata/audit", "data"), map[string]string{}
	start := func(t *testing.T) quarter {
		hoisttest.StartServer(t, "--data-dir", data)
		hoisttest.Setenv(t, "HOIST_ENV", "production")
		mustRun(t, "health", "--current", "--wait")
		return quarter{t, tokens}
	}
	t.Run("the first token", func(t *testing.T) {
		hoisttest.StartServer(t, "--data-dir", data, "--insecure-no-auth")
		mustRun(t, "health", "--current", "--wait")
		tokens["admin"] = strings.TrimSpace(mustRun(t, "token", "create", "--role", "admin", "--owner", "admin", "--everywhere"))
	})
	t.Run("the quarter", func(t *testing.T) {
		q := start(t)
		hoisttest.UseToken(t, tokens["admin"])
		for user, role := range map[string]string{"vera": "viewer", "dana": "editor", "rita": "approver", "otto": "operator"} {
			tokens[user] = hoisttest.CreateToken(t, user, role)
		}
		tokens["limited"] = q.run("admin", "token", "create", "--role", "viewer", "--owner", "lim", "-e", "production")
		q.work()
		q.run("admin", "cluster", "snapshot") // the restart then replays no entry, so only the archive is left
	})
	q := start(t)
	file := parseEvidenceFile(t, q.run("vera", "audit", "export", "-o", "csv"))
	attribution := []string{"author", "approvers", "title", "reason"}
	for question, c := range map[string]struct{ got, want []string }{
		"Who approved this release?": {
			file.where("rollout.land", "flag/checkout", append(attribution, "changes")...),
			[]string{"dana | rita | New checkout | ticket of New checkout | default: serves off → on"},
		},
		"Was protection ever off?": {
			file.where("environment.policy", "", "author", "changes", "reason"),
			[]string{"admin | not recorded | migration", "admin | not recorded | ", // from before cluster version 12
				"admin | protected: true → false | incident 7", "admin | protected: false → true | "},
		},
		"What was changed without approval?": {
			file.where("flag.put", "flag/search", "author", "approvers", "changes")[1:], []string{"dana |  | default: serves off → on"},
		},
		"Who wrote a change that its approver applied before the upgrade?": {
			file.where("flag.put", "flag/legacy", append(attribution, "actor")...)[1:],
			[]string{"dana | rita | not recorded | ticket of Before the upgrade | rita"},
		},
		"Was each emergency change reviewed?": {
			file.where("flag.disable", "", "author", "reason", "changes", "review"),
			[]string{"otto | errors | enabled true → false | approved by rita"},
		},
		"Who killed a feature, and why?": {
			file.where("flag.kill", "", "flag", "author", "reason", "changes"), []string{"checkout | otto | payments fail | killed false → true"},
		},
		"Who planned the automatic changes?": {
			slices.Concat(slices.Compact(file.where("schedule.move", "flag/sale", attribution[:3]...)),
				file.where("segment.expire", "", "cause", "author", "approvers")),
			[]string{"dana | rita | '=Winter sale", "end date | dana | rita"},
		},
		"Which requests were rejected?": {
			file.where("change.reject", "", "title", "author", "actor", "reason"), []string{"Legacy again | dana | rita | not safe"},
		},
		"Who approved the promotion, and who its rollback?": {
			slices.Concat(file.where("promotion.execute", "flag/", "author", "approvers", "reason"),
				file.where("promotion.rollback", "flag/", "author", "approvers", "changes")),
			[]string{"dana | rita | tested", "otto |  | deleted"},
		},
		"Who became an administrator?": {
			slices.DeleteFunc(file.where("token.create", "", "author", "changes"), func(row string) bool { return !strings.Contains(row, "mallory") }),
			[]string{`admin | owner: none → "mallory"; kind: none → "admin"; role: none → "admin"`},
		},
	} {
		require.Equal(t, c.want, c.got, question)
	}
	fillers := file.where("flag.put", "flag/filler", attribution...)[1:]
	require.Len(t, fillers, 1100)
	for i, row := range fillers {
		require.Equal(t, fmt.Sprintf("dana | rita | Filler %d | ticket of Filler %[1]d", i), row)
	}
	require.Equal(t, "1", file[0]["seq"], "the events of the release are exported too")

	for _, command := range [][]string{{"audit", "list", "--flag", "checkout", "-e", "production"}, {"flag", "history", "checkout"}} {
		listed := q.run("limited", command...)
		require.Regexp(t, `rollout\.start.*\n`, listed)
		require.Regexp(t, `dana, approved by rita, through rollout/checkout-\d+: New checkout`, listed)
	}
	exported := hoisttest.WriteTempFile(t, "audit.jsonl", q.run("admin", "audit", "export", "--tenant", "*"))
	mustRun(t, "audit", "verify", "--file", exported)
	q.run("vera", "audit", "verify")
}
