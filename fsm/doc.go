// Package fsm is hoist's replicated state machine. It applies the commands of the Raft log to the state, with the same result on every
// server.
//
// # The path of a write
//
// The API builds a [Command] and wraps it in a [Proposal]. The leader validates it with [State.Admit] and appends it to the log. Every
// server then passes the committed entry to [Store.Apply], which authorizes the actor, deduplicates retries by request ID, runs the command
// on a copy of the state, compiles the changed flags, writes audit events and publishes the new [State]. A flag that does not compile is
// rejected, so a committed flag never fails at evaluation.
//
//	store := fsm.NewStore()
//	command, err := fsm.EncodeCommand(fsm.Kill{Scope: model.Scope{Tenant: "default", Environment: "dev"}, Key: "checkout"})
//	proposal := fsm.Proposal{RequestID: id, Actor: actor, At: now, Command: command}
//	outcome := store.Apply([]fsm.Entry{{Index: 7, Term: 2, Data: proposal.Encode()}})[0]
//	live, _ := store.Live("default", "dev")
//	result := live.Snapshot().Evaluate("checkout", &evaluator.Context{TargetingKey: "user-1"})
//
// # Determinism
//
// Apply reads only the state and the entry. It uses no clock, randomness, map order or I/O. The same log yields the same [State.FullHash]
// on every server, whether it is replayed from the first entry or from a snapshot. Some stored text is hashed too; see "Message text" in
// DESIGN.md before editing a message.
//
// Apply never reaches the files whose names begin with leader_, so they can change without a new state version. A file whose name ends in a
// version, such as guard_end_v6.go, holds rules that only logs up to that state version use.
//
// # Concurrency
//
// A [Store] has one writer. A State is immutable, so a consistent view is one pointer, and readers never wait for the writer.
//
// # Subpackages
//
// Package model holds the types and rules that need no state, such as plans, rollout transitions, policies and errors. Package manifest
// reads and writes flag files. Package zone embeds the time zone database.
package fsm
