// Package flagrule has the comparisons of flag definitions that the state machine uses: whether two definitions serve the same, whether
// an edit only moves users to the off variant, and how large a step is. They evaluate no contexts, and need no state.
//
// Stored logs are replayed with these functions, so a change of a result needs a state version. The table in fields_test.go shows which
// comparison notices which field of a flag.
package flagrule
