// Package flagcmd implements the commands that read and change flags and segments: flag, segment and route.
package flagcmd
