package main

import (
	"path"
	"slices"
	"strings"
)

const (
	sourceModule  = "github.com/hoistflags/hoist"
	targetModule  = "github.com/hoistflags/hoist-go"
	clientFolder  = "transport/client"
	sourcePackage = "client"
	targetPackage = "hoist"
)

// publicFolders maps the packages that applications can import to their folders in the module. Entries are permanent.
var publicFolders = map[string]string{
	clientFolder:                 ".",
	"evaluator":                  "evaluator",
	"transport/client/hoisttest": "hoisttest",
	"transport/openfeature":      "openfeature",
}

// publicNames lists the declarations that the package hoist exports. Entries are permanent.
var publicNames = []string{
	"Client", "Open", "Serving", "Config", "TLSFiles", "Status", "Position",
	"Staleness", "ServeStale", "ServeDefault", "ServeError",
	"ContextFrom", "Details", "ObjectAs", "Exposure", "FailRequest",
	"Event", "EventKind", "EventReady", "EventStale", "EventChanged", "EventError",
}

// generatedFiles lists the generated code that a subscription needs.
var generatedFiles = []string{"event.pb.go", "sync.pb.go", "event.connect.go", "sync.connect.go"}

// replacedFiles lists the files of the client for which the folder "files" has replacements.
var replacedFiles = []string{"doc.go", "services.go"}

// isCopied reports whether a file belongs in the module if its package does.
func isCopied(folder, name string) bool {
	switch {
	case strings.HasPrefix(folder, "transport/api/"):
		return slices.Contains(generatedFiles, name)
	case folder == clientFolder:
		return !slices.Contains(replacedFiles, name)
	}
	return true
}

// targetFolder returns the folder of a package in the module.
func targetFolder(folder string) string {
	if public, ok := publicFolders[folder]; ok {
		return public
	}
	return path.Join("internal", strings.ReplaceAll("/"+folder, "/internal/", "/"))
}
