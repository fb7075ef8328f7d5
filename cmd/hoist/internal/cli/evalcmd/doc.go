// Package evalcmd implements the command eval, which evaluates flags for a context: now, in the past or in the future.
package evalcmd
