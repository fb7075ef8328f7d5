package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// propertyTest is a test function that takes its seed from package proptest.
type propertyTest struct {
	folder string // relative to the working directory, starting with "./"
	name   string
}

// findTests returns the property tests of the packages, limited to the names that match the pattern.
func findTests(packages []string, pattern *regexp.Regexp) ([]propertyTest, error) {
	const listFiles = `{{range .TestGoFiles}}{{$.Dir}}/{{println .}}{{end}}{{range .XTestGoFiles}}{{$.Dir}}/{{println .}}{{end}}`
	output, err := exec.Command("go", append([]string{"list", "-f", listFiles}, packages...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return nil, fmt.Errorf("list packages: %s", bytes.TrimSpace(exit.Stderr))
	} else if err != nil {
		return nil, err
	}
	root, err := filepath.Abs(".")
	if err != nil {
		return nil, err
	}
	var tests []propertyTest
	for _, path := range strings.FieldsFunc(string(output), func(r rune) bool { return r == '\n' }) {
		names, err := findTestsInFile(path, nil)
		if err != nil {
			return nil, err
		}
		folder, err := filepath.Rel(root, filepath.Dir(path))
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if pattern.MatchString(name) {
				tests = append(tests, propertyTest{"./" + filepath.ToSlash(folder), name})
			}
		}
	}
	return tests, nil
}

// findTestsInFile returns the names of a file's property tests. A nil source reads the file.
func findTestsInFile(path string, source any) ([]string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, declaration := range file.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || !takesSeed(function) {
			continue
		}
		if !strings.HasPrefix(function.Name.Name, "Test") {
			return nil, fmt.Errorf("%s: %s is not a test: call proptest.Check or proptest.Seeds in the test function", path, function.Name)
		}
		names = append(names, function.Name.Name)
	}
	return names, nil
}

func takesSeed(function *ast.FuncDecl) bool {
	for node := range ast.Preorder(function) {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			if name := types.ExprString(selector); name == "proptest.Check" || name == "proptest.Seeds" {
				return true
			}
		}
	}
	return false
}
