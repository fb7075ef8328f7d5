package server

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file runs the commands of a story, and the remedies that they print.

var (
	openedRequest  = regexp.MustCompile(`change request ([0-9a-f-]{36})[^\n]*\n(?s:.*)hoist change approve`)
	createdPlan    = regexp.MustCompile(`(?m)^(?:change request|schedule|promotion|rollout) ([0-9a-f-]{36}|s\d+|[a-z]+-\d+)\b`)
	printedCommand = regexp.MustCompile(`\bhoist ((?:flag|rollout|change|promotion|segment|env|guard|export|apply) .*?)(?:[,;:] | \(|$)`)
	stalePromotion = regexp.MustCompile(`promotion ([0-9a-f-]{36}).* will fail`)
	bridgeOption   = regexp.MustCompile(` --(?:addr|token|timeout) [^\s,;]+`)
	shellWord      = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
	placeholder    = regexp.MustCompile(`^[A-Z]{2,}$`)
)

// reactionTime lets the controller react to a write, and retry once.
const reactionTime = 300 * time.Millisecond

// commandResult is what an operator learns from a command.
type commandResult struct {
	args    []string
	isDone  bool   // the exit code is 0
	request string // the ID of a request that awaits approval
	output  string
	advice  string // the output of the last command, if several have run
}

// run runs a command, lets the controller react, and observes the result.
func (s *story) run(token string, args ...string) commandResult {
	if s.isOver {
		return commandResult{}
	}
	if name := map[string]string{s.bob: "bob", s.pipeline: "the pipeline"}[token]; name != "" {
		s.addNote("# as %s:", name)
	}
	got := s.runCommand(token, args...)
	s.advanceTime(reactionTime)
	s.observe()
	result := commandResult{args: args, isDone: got.Code == 0, output: got.Stdout + got.Stderr, advice: got.Stdout + got.Stderr}
	if match := openedRequest.FindStringSubmatch(result.output); match != nil {
		result.request = match[1]
	}
	if result.isDone && args[0] == "env" && args[1] == "unfreeze" {
		s.frozenUntil = time.Now()
	}
	for line := range strings.Lines(got.Stderr) {
		if strings.Contains(line, "to resume it") {
			s.resumes = append(s.resumes, s.parseCommands(line)...)
		}
		if match := stalePromotion.FindStringSubmatch(line); match != nil && !strings.Contains(line, "frozen") {
			if _, p := s.findPlan(match[1]); p != nil {
				p.promise = ""
			}
		}
	}
	return result
}

func (s *story) formatTranscript() string {
	return bridgeOption.ReplaceAllString(s.transcript.String(), "")
}

// runAndApprove is run, and also completes a request that the command opens.
func (s *story) runAndApprove(token string, args ...string) commandResult {
	result := s.run(token, args...)
	if !result.isDone || result.request == "" {
		return result
	}
	last := s.approve(result.request)
	if last.isDone && !slices.Contains(args, "--auto-apply") && !slices.Contains(args, "--start-at") {
		last = s.run(token, "change", "apply", result.request)
	}
	result.isDone, result.output, result.advice = last.isDone, result.output+last.output, last.advice
	return result
}

// approve approves a request, and applies it by hand if a freeze keeps it from being applied automatically.
func (s *story) approve(id string) commandResult {
	result := s.run(s.approver, "change", "approve", id)
	if !result.isDone && strings.Contains(result.advice, "try: hoist change apply") {
		return s.run(s.ann, "change", "apply", id)
	}
	return result
}

// write makes an ordinary write: directly, or by an approved request if the environment is protected.
func (s *story) write(token string, args ...string) commandResult {
	if s.isProtected {
		args = asRequest(args)
	}
	return s.runAndApprove(token, args...)
}

func asRequest(args []string) []string {
	if slices.Contains(args, "--start-at") {
		return append(slices.Clip(args), "--change", "request")
	}
	return append(slices.Clip(args), "--change", "request", "--auto-apply")
}

// parseCommands returns the writes that a line of output suggests, without those whose placeholders only a user could fill.
func (s *story) parseCommands(line string) (commands [][]string) {
	values := map[string]string{"REASON": "incident", "TITLE": "remedy", "FOLDER": s.dir}
	for _, match := range printedCommand.FindAllStringSubmatch(bridgeOption.ReplaceAllString(strings.TrimSpace(line), ""), -1) {
		args := shellWord.FindAllString(match[1], -1)
		for i, arg := range args {
			args[i] = strings.Trim(arg, `'`)
			if arg[0] == '"' {
				args[i] = strings.Trim(arg, `"`)
			} else if value, ok := values[arg]; ok {
				args[i] = value
			}
		}
		isRead := slices.ContainsFunc(args[:min(3, len(args))], func(word string) bool {
			return slices.Contains([]string{"get", "list", "watch", "diff", "explain", "history", "drift", "validate", "status"}, word)
		})
		if !isRead && !slices.ContainsFunc(args, placeholder.MatchString) {
			commands = append(commands, args)
		}
	}
	return commands
}

// findRemedies returns the commands that a rejection suggests.
func (s *story) findRemedies(rejected commandResult) (remedies [][]string) {
	for line := range strings.Lines(rejected.advice) {
		if strings.Contains(line, "drift is kept") || strings.Contains(line, "to resume it") { // they concern other writes
			continue
		}
		if strings.Contains(line, "after a newer write") && !strings.Contains(rejected.advice, "was changed by") {
			continue
		}
		remedies = append(remedies, s.parseCommands(line)...)
		if strings.Contains(line, "the same command with --yes") {
			remedies = append(remedies, append(slices.Clip(rejected.args), "--yes"))
		}
	}
	return remedies
}

// repeats reports whether a remedy is the rejected command with other options.
func repeats(remedy, rejected []string) bool {
	return len(remedy) >= len(rejected) && slices.Equal(remedy[:min(3, len(rejected))], rejected[:min(3, len(rejected))])
}

// runWithSuggestedOptions runs a command, and repeats it with the options that its rejections suggest, such as --yes or --change.
func (s *story) runWithSuggestedOptions(token string, args ...string) commandResult {
	return s.addSuggestedOptions(token, s.runAndApprove(token, args...))
}

func (s *story) addSuggestedOptions(token string, result commandResult) commandResult {
	for range 2 {
		remedies := slices.DeleteFunc(s.findRemedies(result), func(remedy []string) bool { return !repeats(remedy, result.args) })
		if result.isDone || len(remedies) == 0 {
			break
		}
		result = s.runAndApprove(token, pickOne(s.random, remedies...)...)
	}
	return result
}

// followRemedies does what the rejection of an edit suggests, and repeats the edit, until the flag serves the requested percentage.
func (s *story) followRemedies(flag string, level int, rejected commandResult, repeatEdit func() commandResult) {
	const maxRemedies = 4
	highest, result := max(level, s.level(flag)), rejected
	for round := 0; !result.isDone; round++ {
		remedies := slices.DeleteFunc(s.findRemedies(result), func(remedy []string) bool {
			return level < 100 && slices.Contains(remedy, "promote") // it is offered for adding users, and a rollout's next step is 100 %
		})
		if len(remedies) == 0 {
			return // the advice needs a decision
		}
		if round == maxRemedies {
			s.breakRule(remedyWorks, "%d remedies do not lead to %d %% of %s", round, level, flag)
			return
		}
		s.withdrawAllPromises()
		s.chooseLevel(flag, level)
		s.flags[flag].closesSince = time.Time{} // the remedy may delete the schedule
		remedy, wasFrozen := pickOne(s.random, remedies...), s.isFrozen()
		s.addNote("# the remedy:")
		if repeats(remedy, result.args) {
			result = s.runAndApprove(s.ann, remedy...)
			continue
		}
		if !s.runRemedy(remedy) {
			if !s.isFrozen() {
				s.breakRule(remedyWorks, "the remedy fails")
			}
			return
		}
		if wasFrozen && !s.isFrozen() || s.isMasked(flag) { // the result depends on more than the remedy
			return
		}
		if s.level(flag) > highest {
			s.breakRule(remedyWorks, "%s serves %d %%, although the edit asks for %d %%", flag, s.level(flag), level)
		}
		if s.isOver || s.level(flag) == level {
			return
		}
		result = repeatEdit()
	}
	isStored := s.flags[flag].hasOpenWindow() && s.level(flag) < level
	isWaiting := result.request != "" && result.args[0] == "apply"
	if s.level(flag) != level && !s.isMasked(flag) && !isStored && !isWaiting {
		s.breakRule(remedyWorks, "%s serves %d %%, although the edit asks for %d %%", flag, s.level(flag), level)
	}
}

func (s *story) runRemedy(remedy []string) bool {
	isDone := s.runWithSuggestedOptions(s.ann, remedy...).isDone
	if isDone && remedy[0] == "export" {
		s.readExportedFiles()
	}
	return isDone
}
