package imports

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/manifest/importer"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// report is what -o json and -o yaml print.
type report struct {
	Items   []*importer.Item `json:"items,omitempty"`
	Limits  []string         `json:"limits,omitempty"`
	Moves   []importer.Move  `json:"moves,omitempty"`
	Applied json.RawMessage  `json:"applied,omitempty"`
}

// write prints the account before it needs a server.
func (j *job) write(ctx context.Context, result *importer.Result) error {
	r := report{Items: result.Items, Limits: result.Limits}
	if leftOut := j.account(r); leftOut > 0 && (!j.skipInvalid || j.prune) {
		refusal := failure.New("--skip-invalid imports the rest, but not together with --prune", "%d item(s) cannot come over; nothing was imported", leftOut)
		if j.Output != "table" {
			return cmp.Or(j.ShowJSON(r), refusal)
		}
		return refusal
	}
	n, present, err := j.present(ctx)
	if err != nil {
		return err
	}
	if err := j.meet(present, result); err != nil {
		return err
	}
	return j.apply(ctx, n, result.Content, r)
}

// present reads the environment. What follows is decided by it, so the write is refused when somebody else comes between.
func (j *job) present(ctx context.Context) (*remote.Node, fsm.Content, error) {
	n, err := j.Connect()
	if err != nil {
		return nil, fsm.Content{}, err
	}
	content, revision, err := flagfiles.DeclaredAt(ctx, n)
	if w := j.writing; !w.Conditional && w.Change == "" && w.EditChange == "" {
		w.Conditional, w.IfRevision = true, revision
	}
	return n, content, err
}

// account prints the table, with what needs attention last, and returns how many items are left out.
func (j *job) account(r report) int {
	count := map[importer.Status]int{}
	var rows [][]string
	for _, status := range []importer.Status{importer.Exact, importer.Different, importer.LeftOut} {
		for _, it := range r.Items {
			if it.Status != status {
				continue
			}
			count[status]++
			rows = append(rows, []string{string(it.Kind), it.Key, string(status), strings.Join(it.Notes, ". Also: ")})
		}
	}
	if j.Output == "table" {
		output.Table(j.Stdout, []string{"KIND", "KEY", "RESULT", "WHY"}, rows)
		j.Print("\n%d exact, %d different, %d left out\n", count[importer.Exact], count[importer.Different], count[importer.LeftOut])
		for _, limit := range r.Limits {
			j.Talk("note: %s", limit)
		}
	}
	return count[importer.LeftOut]
}

// annotations has those of each definition by its kind and key, such as "flag checkout".
func annotations(content fsm.Content) map[string]map[string]string {
	all := map[string]map[string]string{}
	for _, f := range content.Flags {
		all["flag "+f.Key] = f.Annotations
	}
	for _, s := range content.Segments {
		all["segment "+s.Key] = s.Annotations
	}
	return all
}

// meet fits an import to what the environment holds: it spares what came from elsewhere, and what was rehashed stays so.
func (j *job) meet(present fsm.Content, result *importer.Result) error {
	coming, rehashed, there := annotations(result.Content), map[string]bool{}, annotations(present)
	var taken []string
	for _, name := range importer.Sorted(there) {
		source := there[name][importer.AnnotationSource]
		switch ours := strings.HasPrefix(source, j.system.Name+"/"); {
		case coming[name] != nil && !ours && !j.force:
			taken = append(taken, name)
		case coming[name] == nil && ours && !j.prune:
			j.Talk("warning: %s came from %s and is not in this import; it stays as it is", name, j.system.Name)
		case there[name][importer.AnnotationRehashed] != "":
			rehashed[source] = true
		}
	}
	if len(taken) > 0 {
		return &failure.Error{Code: failure.ExitConflict, Try: "another environment or tenant, or --force to overwrite",
			Message: fmt.Sprintf("already there, and not from %s: %s; nothing was imported", j.system.Name, strings.Join(taken, ", "))}
	}
	if _, moves := importer.Rehash(result.Content, rehashed); len(moves) > 0 {
		j.Talk("note: %d percentage(s) were rehashed earlier and stay on hoist's own hash", len(moves))
	}
	return nil
}

func (j *job) apply(ctx context.Context, n *remote.Node, content fsm.Content, r report) error {
	manifest := flagfiles.Manifest(content)
	done, err := command.Send(ctx, j.App, j.writing, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ApplyResponse, error) {
		return n.Manifest.Apply(ctx, &hoistv1.ApplyRequest{Environment: n.Environment, Manifest: manifest, Prune: j.prune, Force: j.force, Write: o})
	})
	if err != nil {
		return err
	}
	for _, w := range done.GetWarnings() {
		j.Talk("warning: %s", w.GetMessage())
	}
	if j.Output != "table" {
		if r.Applied, err = output.MessageJSON(done); err != nil {
			return err
		}
		return cmp.Or(j.Await(ctx, n, j.writing, done.GetReceipt()), j.ShowJSON(r))
	}
	for _, c := range done.GetChanges() {
		if c.GetAction() != "create" { // the table has named those
			j.Print("%sd %s\n", c.GetAction(), strings.TrimSuffix(c.GetObject()+" "+c.GetKey()+": "+strings.Join(c.GetLines(), "; "), ": "))
		}
	}
	return j.Report(ctx, n, j.writing, done, flagfiles.Applied(done)+" in "+n.Environment)
}

// rehash takes both flags of a feature that has two, because they draw the same people.
func (j *job) rehash(ctx context.Context) error {
	n, present, err := j.present(ctx)
	if err != nil {
		return err
	}
	there, sources := annotations(present), map[string]bool{}
	for _, key := range j.rehashed {
		source := cmp.Or(there["flag "+key][importer.AnnotationSource], there["segment "+key][importer.AnnotationSource])
		if source == "" {
			return &failure.Error{Code: failure.ExitNotFound, Try: "hoist flag list", Message: fmt.Sprintf("%s has no imported flag or segment %q", n.Environment, key)}
		}
		sources[source] = true
	}
	changed, moves := importer.Rehash(present, sources)
	if len(moves) == 0 {
		j.Talk("nothing to rehash: no percentage there has the hash of another system")
		return nil
	}
	if j.Output == "table" {
		var rows [][]string
		for _, m := range moves {
			rows = append(rows, []string{m.Object, m.Place, m.Hash, fmt.Sprintf("%.3g %% of those who get there", 100*m.Share)})
		}
		output.Table(j.Stdout, []string{"WHAT", "WHERE", "HASH", "CHANGE SIDES"}, rows)
	}
	return j.apply(ctx, n, changed, report{Moves: moves})
}
