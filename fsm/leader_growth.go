package fsm

import (
	"iter"
)

// Growth returns by how many bytes a proposal would change Size, or the error that Apply would return. It changes nothing, and may run
// concurrently with Apply. It reuses the results of Precompute.
func (s *State) Growth(p *Proposal, c Command) (int64, error) {
	work := *s
	work.dropLogEvents() // the first new event would copy them
	if m := s.recentFlags.precomputeCacheFor(p.Command); m != nil {
		work.precomputeCache = &precomputeCache{results: m.results} // the item edits of a commit are left for Apply
		var err error
		if c, err = m.decode(); err != nil {
			return 0, err
		}
	}
	after, _, err := work.simulate(p, c)
	if err != nil {
		return 0, err
	}
	return after.Size() - s.Size(), nil
}

// StagedCommands yields the commands that a commit would apply, as they were sent. It decodes one part at a time.
func (s *State) StagedCommands(c Commit) iter.Seq[Command] {
	return func(yield func(Command) bool) {
		i := s.stagedWrites.index(c.Scope, c.Change)
		if i < 0 {
			return
		}
		for _, part := range s.stagedWrites[i].parts {
			commands := part.commands // has the reassembled command of a last fragment
			if stage, err := DecodeCommand(part.encoded); err == nil && len(nestedCommands(s, stage)) > 0 {
				commands = nestedCommands(s, stage)
			}
			for _, command := range commands {
				if !yield(command) {
					return
				}
			}
		}
	}
}

// IsStage reports whether an encoded command is a Stage, without decoding it.
func IsStage(encoded []byte) bool {
	return len(encoded) >= 2 && uint64(encoded[1]) == stageDescriptor.number
}
