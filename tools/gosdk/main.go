// Command gosdk derives the Go SDK's module, github.com/hoistflags/hoist-go, from the packages of this repository. See DESIGN.md.
//
//	gosdk module REPOSITORY VERSION DIRECTORY   write the module into a new directory
//	gosdk program SOURCE DIRECTORY              copy a program of this repository, so that it imports the module
package main

import (
	"fmt"
	"os"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 4 && args[0] == "module":
		err = writeModule(args[1], args[2], args[3])
	case len(args) == 3 && args[0] == "program":
		err = copyProgram(args[1], args[2])
	default:
		fmt.Fprintln(os.Stderr, "usage: gosdk module REPOSITORY VERSION DIRECTORY, or gosdk program SOURCE DIRECTORY")
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gosdk:", err)
		os.Exit(1)
	}
}
