package fsm

import (
	"regexp"
	"sync"
)

// Reword gives a text of the state machine as people should read it. Refusals, findings and events are hashed with their words, so what a
// release wrote can never change. Whoever shows such a text passes it through here. Any other text comes back as it is.
func Reword(text string) string {
	for _, r := range rewordings() {
		if r.stored.MatchString(text) {
			text = r.stored.ReplaceAllString(text, r.shown)
		}
	}
	return text
}

// rewording is a stored phrase and what is shown in its place.
type rewording struct {
	stored *regexp.Regexp
	shown  string
}

// rewordings are applied in order. They match phrases, because a refusal may quote another one.
var rewordings = sync.OnceValue(func() (all []rewording) {
	for _, r := range [][2]string{
		// What a rollout or schedule controls.
		{`(the|its) seat enabled\b`, `$1 seat on/off switch`},
		{`the flag has no seat (\S+)`, `the flag has no $1; set controls to default, or to rule:ID with one of its rules`},
		{`the seat declares a split; give it one variant first, which is the stable one`,
			`the default or rule that the plan controls serves a split; let it serve one variant first, which is the stable one`},
		{`is no seat: write`, `is no part of a flag: write`},
		{`the seat (.+?) of flag (\S+) belongs to (\S+);`, `$3 controls the $1 of flag $2;`},
		{`the seat (.+?) belonged to (\S+)`, `$2 controlled the $1`},
		{`its seat (.+?) belongs to (\S+) now;`, `$2 controls the $1 now;`},
		{`drives its seat (.+?), so what the seat serves, its variants and its archiving stay;`,
			`controls its $1, so you cannot change what that serves, remove the variants in use, or archive the flag;`},
		{`a rollout or an experiment drives `, `a rollout or an experiment controls `},

		// The end of a rollout.
		{`the flag or its seat is gone, so there is nothing to land on`, `the flag or the rule that it controls is gone, so it cannot complete`},
		{`what follows is landing`, `after it the rollout completes`},
		{`the variant landed here recently: rollbackWindow lets it land at once`,
			`a rollout of this variant completed here recently, so rollbackWindow skips the steps`},
		{`from 1 to 100 landings`, `from 1 to 100 rollouts`},

		// Plans, from before there were steps of gates.
		{`setRing, hold, approval and analysis`, `setRing, hold, approval, analysis and gates`},
		{`the plan has no gates: give it`, `the plan has no metrics: give it`},

		// Change requests.
		{`its declarations change through a Change that`, `its flags and segments change through a change request that`},
		{`send the same write with a title for the change`, `send the same write with a title for the request`},
		{`prepare anything else as a change$`, `anything else needs a change request`},
		{`there is no such change;`, `there is no such change request;`},
		{`whoever asks for a change does not judge it, with no other token either`,
			`you cannot approve or reject your own request, not even with another token`},
		{`what it changes moved: it was made from`, `somebody changed the same thing meanwhile: the request was made from`},

		// Others.
		{`an emergency lets you only lower: `, `in an emergency you can only take something away: `},
		{`; expose it with a rollout`, `; raise it with a rollout`},
		{`this passes over what was planned: say why`, `this skips what was planned: give a reason`},
		{`is frozen (until [^;]+?) by (\S+): `, `is frozen by $2 $1: `},
		{`aborts and kills are free`, `aborts and kills still work`},
		{`its cron line never comes`, `its cron line matches no date`},
		{`a later level had come too`, `a later level was due too`},
		{`written into the declaration`, `made permanent`},
		{`only a one-time schedule can write the declaration; a window and a recurring one go back`,
			`only a one-time schedule can be permanent; a window and a recurring one end`},
	} {
		all = append(all, rewording{regexp.MustCompile(r[0]), r[1]})
	}
	return all
})
