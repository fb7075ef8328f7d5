package main

import (
	"bytes"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// sourceFile is a Go file on its way into the module.
type sourceFile struct {
	*ast.File
	name      string
	positions *token.FileSet
}

func parseFile(name string, data []byte) (*sourceFile, error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, data, parser.ParseComments|parser.SkipObjectResolution)
	return &sourceFile{file, name, positions}, err
}

func (f *sourceFile) format() ([]byte, error) {
	var out bytes.Buffer
	err := format.Node(&out, f.positions, f.File)
	return out.Bytes(), err
}

// importedFolder returns the folder of an import, and reports whether the folder is in this repository.
func importedFolder(spec *ast.ImportSpec) (string, bool) {
	return strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), sourceModule+"/")
}

func (f *sourceFile) importedFolders() (folders []string) {
	for _, spec := range f.Imports {
		if folder, ok := importedFolder(spec); ok {
			folders = append(folders, folder)
		}
	}
	return folders
}

// clientReference matches a qualified name of the client's package in a comment.
var clientReference = regexp.MustCompile(`\b` + sourcePackage + `\.([A-Z])`)

// redirectImports makes the file refer to the module's packages. It also replaces a string that is the module's path, by which the SDK
// finds its version. Longer strings stay, because protobuf descriptors contain paths with their lengths.
func (f *sourceFile) redirectImports() {
	usesPackageName := false
	for _, spec := range f.Imports {
		if folder, ok := importedFolder(spec); ok {
			spec.Path.Value = strconv.Quote(path.Join(targetModule, targetFolder(folder)))
			usesPackageName = usesPackageName || folder == clientFolder && spec.Name == nil
		}
	}
	ast.Inspect(f.File, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.BasicLit:
			if node.Value == strconv.Quote(sourceModule) {
				node.Value = strconv.Quote(targetModule)
			}
		case *ast.SelectorExpr:
			if qualifier, ok := node.X.(*ast.Ident); ok && usesPackageName && qualifier.Name == sourcePackage {
				qualifier.Name = targetPackage
			}
		}
		return true
	})
	for _, group := range f.Comments {
		for _, comment := range group.List {
			comment.Text = clientReference.ReplaceAllString(comment.Text, targetPackage+".$1")
		}
	}
}
