// Package requests holds a black-box test of change requests. Editors make random edits with the CLI, approvers approve them in any order,
// time passes, and the test compares what users are served with a model. See "Random change requests" in ../DESIGN.md.
//
// The tests import no product code, so the model cannot share a defect with the merge or with the comparison of effects, and HOIST_BINARY
// can name any build.
package requests
