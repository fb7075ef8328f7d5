// Package outcomes attributes outcomes to the variants that users were exposed to.
//
// An Account receives the exposures ("this user was served arm 1") and outcomes ("this user spent 20") of one experiment, and produces
// totals per arm for the statistical test. These rules keep that test valid:
//
//  1. A user belongs to the arm of the first exposure. Later exposures to other arms change nothing.
//  2. An outcome counts if it is within its metric's window after the first exposure, or within Config.Tolerance before it.
//  3. A user is counted once, after the window has passed. Otherwise errors would be counted before the matching successes.
//  4. Block boundaries depend on time and exposures, never on outcomes.
//
// For example, with a window of one hour:
//
//	10:00   exposed to blue    the user belongs to blue
//	10:20   purchase           counts
//	10:40   exposed to green   changes nothing
//	11:02                      the user can be counted: the default grace period has passed
//	11:30   second purchase    outside the window
//
// The totals do not depend on the order, batching or duplication of events. The package has no clock and no I/O. Users are 64-bit hashes,
// so no IDs are stored.
package outcomes
