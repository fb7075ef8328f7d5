// Package rolloutcmd implements the commands for progressive delivery: rollout, template and guard.
package rolloutcmd
