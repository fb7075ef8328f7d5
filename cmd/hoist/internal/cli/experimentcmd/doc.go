// Package experimentcmd implements the commands for experiments: experiment and metric.
package experimentcmd
