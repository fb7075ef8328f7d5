package server

import (
	"encoding/json/v2"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"
)

// This file holds the flag files of a story, and publishes them by a pipeline or a promotion.

var (
	exportNote      = regexp.MustCompile(`(?m)^# hoist: .*$`)
	pipelineRequest = regexp.MustCompile(`(?m)^change request ([0-9a-f-]{36})`)
)

// storyFiles is the content of the flag files.
type storyFiles struct {
	content    map[string]any
	exportNote string

	// unapplied has the flags with commits that a later run may still write, and their lowest percentage since the last complete run.
	unapplied map[string]int
}

func (f *storyFiles) parse(t *testing.T, text string) {
	f.content, f.exportNote, f.unapplied = nil, exportNote.FindString(text), map[string]int{}
	require.NoError(t, yaml.Unmarshal([]byte(text), &f.content), text)
}

func (f *storyFiles) render(t *testing.T) string {
	text, err := json.Marshal(f.content, json.Deterministic(true))
	require.NoError(t, err)
	return string(text) + "\n" + f.exportNote + "\n"
}

func (f *storyFiles) findFlag(key string) map[string]any {
	for _, flag := range f.content["flags"].([]any) {
		if fields := flag.(map[string]any); fields["key"] == key {
			return fields
		}
	}
	return nil
}

func (f *storyFiles) isEnabled(flag string) bool { return f.findFlag(flag)["enabled"] == true }

func (s *story) levelInFiles(flag string) int {
	served := s.files.findFlag(flag)["default"]
	fields, isSplit := served.(map[string]any)
	switch {
	case flag == saleFlag && !s.files.isEnabled(flag), !isSplit && served != featureOf(flag):
		return 0
	case !isSplit:
		return 100
	}
	weights := fields["split"].(map[string]any)
	if exported, ok := weights["weights"].(map[string]any); ok {
		weights = exported
	}
	percent, _ := weights[featureOf(flag)].(string)
	level, _ := strconv.Atoi(strings.TrimSuffix(percent, "%")) // a variant without a weight has none
	return level
}

// lowestLevelInFiles returns a percentage that is above neither the files nor their last applied version.
func (s *story) lowestLevelInFiles(flag string) int {
	if lowest, ok := s.files.unapplied[flag]; ok {
		return min(lowest, s.levelInFiles(flag))
	}
	return s.levelInFiles(flag)
}

func (s *story) setLevelInFiles(flag string, level int) {
	switch fields := s.files.findFlag(flag); {
	case flag == saleFlag:
		fields["enabled"] = level > 0
	case level == 0:
		fields["default"] = s.baseOf(flag)
	case level == 100:
		fields["default"] = featureOf(flag)
	default:
		weights := map[string]any{featureOf(flag): fmt.Sprint(level, "%"), s.baseOf(flag): fmt.Sprint(100-level, "%")}
		fields["default"] = map[string]any{"split": weights}
	}
}

func (s *story) writeFlagFiles() string { return s.writeFile("flags.yaml", s.files.render(s.t)) }

func (s *story) readExportedFiles() {
	text, err := os.ReadFile(filepath.Join(s.dir, "flags.yaml"))
	require.NoError(s.t, err)
	s.files.parse(s.t, string(text))
	for _, f := range s.flags {
		f.hasUnseenCut = false
	}
}

// runPipeline applies the files as the example pipelines do.
func (s *story) runPipeline() commandResult {
	result := s.run(s.pipeline, "apply", s.writeFlagFiles(), "--prune", "--keep-drift", "--change", "files", "--auto-apply", "--supersede")
	if match := pipelineRequest.FindStringSubmatch(result.output); match != nil { // a held request is reported without a next step
		result.request = match[1]
	}
	return result
}

func (s *story) applyToStaging() {
	s.run(s.ann, "apply", s.writeFlagFiles(), "-e", "staging", "--force", "--yes")
}

func promoteArgs(flag string) []string {
	return []string{"promotion", "create", "--from", "staging", "--to", "dev", "--flag", flag}
}

// publishFiles delivers a commit that has edited a flag.
func (s *story) publishFiles(flag, commit string) (result commandResult) {
	s.addNote("# commit: %s", commit)
	s.markUnapplied(flag)
	if s.isPromoted {
		s.noteCarriedEdit(flag)
		s.applyToStaging()
		result = s.run(s.ann, append(promoteArgs(flag), "--execute")...)
		if result.isDone {
			delete(s.files.unapplied, flag)
		}
		return result
	}
	for carried := range s.files.unapplied {
		s.noteCarriedEdit(carried)
	}
	switch result = s.runPipeline(); {
	case result.request != "":
		s.unapproved = append(s.unapproved, result.request)
	case result.isDone:
		clear(s.files.unapplied)
	}
	return result
}

// markUnapplied must also be called before a percentage in the files is changed.
func (s *story) markUnapplied(flag string) { s.files.unapplied[flag] = s.lowestLevelInFiles(flag) }

// noteCarriedEdit allows a run to serve the percentage of the files, unless that would undo a cut that their author has not seen.
func (s *story) noteCarriedEdit(flag string) {
	s.withdrawPromises(flag)
	if f := s.flags[flag]; !f.hasUnseenCut {
		f.chosen = max(f.chosen, s.levelInFiles(flag))
	}
}

func (s *story) withdrawUnappliedPromises() {
	for flag := range s.files.unapplied {
		s.withdrawPromises(flag)
	}
}
