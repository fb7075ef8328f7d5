// This file converts between fsm.Content, which the files hold, and the manifest of the API.

package flagfiles

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Manifest converts content to the API's manifest.
func Manifest(content fsm.Content) *hoistv1.Manifest {
	m := &hoistv1.Manifest{StatesSchedules: content.StatesSchedules, StatesTemplates: content.StatesTemplates}
	for _, t := range content.Templates {
		m.Templates = append(m.Templates, t.Record())
	}
	for _, s := range content.Schedules {
		m.Schedules = append(m.Schedules, s.Record())
	}
	for _, f := range content.Flags {
		m.Flags = append(m.Flags, f.Canonical())
	}
	for _, s := range content.Segments {
		m.Segments = append(m.Segments, s.Canonical())
	}
	return m
}

// Content decodes the manifest of an API response.
func Content(m *hoistv1.Manifest) (fsm.Content, error) {
	content := fsm.Content{StatesSchedules: m.GetStatesSchedules(), StatesTemplates: m.GetStatesTemplates()}
	for _, record := range m.GetTemplates() {
		template, err := planfile.DecodeTemplate(record)
		if err != nil {
			return content, fmt.Errorf("the server sent a template that this binary cannot read: %w", err)
		}
		content.Templates = append(content.Templates, template)
	}
	for _, record := range m.GetSchedules() {
		schedule, err := model.DecodeSchedule(record)
		if err != nil {
			return content, fmt.Errorf("the server sent a schedule that this binary cannot read: %w", err)
		}
		content.Schedules = append(content.Schedules, schedule)
	}
	for _, record := range m.GetFlags() {
		flag, err := evaluator.DecodeFlag(record)
		if err != nil {
			return content, fmt.Errorf("the server sent a flag that this binary cannot read: %w", err)
		}
		content.Flags = append(content.Flags, flag)
	}
	for _, record := range m.GetSegments() {
		segment, err := evaluator.DecodeSegment(record)
		if err != nil {
			return content, fmt.Errorf("the server sent a segment that this binary cannot read: %w", err)
		}
		content.Segments = append(content.Segments, segment)
	}
	return content, nil
}

// Declared fetches the flags, segments, schedules and templates of n's environment.
func Declared(ctx context.Context, _ *command.App, n *remote.Node) (fsm.Content, error) {
	content, _, err := DeclaredAt(ctx, n)
	return content, err
}

// DeclaredAt is Declared, and also returns the environment's revision. An apply that expects this revision fails after a concurrent write.
func DeclaredAt(ctx context.Context, n *remote.Node) (fsm.Content, uint64, error) {
	got, err := n.Manifest.Export(ctx, &hoistv1.ExportRequest{Environment: n.Environment})
	if err != nil {
		return fsm.Content{}, 0, err
	}
	content, err := Content(got.GetManifest())
	return content, got.GetEnvironmentRevision(), err
}

// Definitions indexes every flag, segment, schedule and template by kind and key, such as "flag checkout".
func Definitions(content fsm.Content) map[string]any {
	out := map[string]any{}
	for _, f := range content.Flags {
		out["flag "+f.Key] = f
	}
	for _, s := range content.Segments {
		out["segment "+s.Key] = s
	}
	for _, t := range content.Templates {
		out["template "+t.Key] = t
	}
	for _, s := range content.Schedules {
		key := s.Flag
		if s.Rule != "" {
			key += "/" + s.Rule
		}
		out["schedule "+key] = s
	}
	return out
}

// Applied summarizes how much an apply changed. The response to a replayed request has only the number of items, not the list of changes.
func Applied(done *hoistv1.ApplyResponse) string {
	if r := done.GetReceipt(); r.GetReplayed() {
		return fmt.Sprintf("%s changed (`hoist audit list` shows them)", english.Plural(int(r.GetItems()), "item", ""))
	}
	return english.Plural(len(done.GetChanges()), "change", "")
}
