package model

import "github.com/hoistflags/hoist/internal/replay/stateversion"

// The first state versions with each feature, for other modules. This module uses package stateversion. See "State versions" in
// fsm/DESIGN.md.
const (
	VersionWaits          = stateversion.Waits          // a rollout has several reasons to wait at once
	VersionGates          = stateversion.GateSteps      // gate steps
	VersionKeyless        = stateversion.Keyless        // UnseenBy takes users without a bucketing attribute into account
	VersionRetriedBy      = stateversion.RetriedBy      // Rollout.RetriedBy
	VersionDelivery       = stateversion.DeliveryGates  // delivery gates
	VersionGuards         = stateversion.Guards         // guarded writes
	VersionScopes         = stateversion.Scopes         // scoped tokens, scoped approver groups and segment owners
	VersionSources        = stateversion.MetricSources  // named metric sources, POST requests and time placeholders
	VersionTotals         = stateversion.Totals         // planned sample sizes, stored totals and accepted event names
	VersionTriggers       = stateversion.Triggers       // trigger tokens
	VersionGuardExposure  = stateversion.GuardExposure  // guards have baselines, and track whether their write is served
	VersionGuardMarks     = stateversion.GuardMarks     // guards mark failed definitions, and store the values of baselines
	VersionExposureLabels = stateversion.ExposureLabels // the label of a rollout names its attempt and its weight step
	VersionExplicitSwitch = stateversion.ExplicitSwitch // an enable or a disable ends the occurrence of a schedule that would hide it
	VersionWeightTests    = stateversion.WeightTests    // a rollout also tests each weight alone
)
