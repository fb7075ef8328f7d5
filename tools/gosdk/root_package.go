package main

import (
	"fmt"
	"go/ast"

	"golang.org/x/tools/go/ast/astutil"
)

// makeRootPackage renames the client's package, and unexports its declarations except for publicNames.
func makeRootPackage(sources []*sourceFile) error {
	hidden := map[string]bool{}
	for _, source := range sources {
		for _, name := range declaredNames(source.File) {
			hidden[name.Name] = name.IsExported()
		}
	}
	for _, name := range publicNames {
		if !hidden[name] {
			return fmt.Errorf("%s does not declare %s, which %s must export", clientFolder, name, targetModule)
		}
		delete(hidden, name)
	}
	for _, source := range sources {
		source.Name.Name = targetPackage
		astutil.Apply(source.File, func(c *astutil.Cursor) bool {
			if name, ok := c.Node().(*ast.Ident); ok && hidden[name.Name] && !namesFieldOrMethod(c) {
				name.Name = "internal" + name.Name
			}
			return true
		}, nil)
	}
	return nil
}

// declaredNames returns the names that a file declares in the scope of its package.
func declaredNames(file *ast.File) (names []*ast.Ident) {
	for _, declaration := range file.Decls {
		switch declaration := declaration.(type) {
		case *ast.FuncDecl:
			if declaration.Recv == nil {
				names = append(names, declaration.Name)
			}
		case *ast.GenDecl:
			for _, spec := range declaration.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					names = append(names, spec.Name)
				case *ast.ValueSpec:
					names = append(names, spec.Names...)
				}
			}
		}
	}
	return names
}

// namesFieldOrMethod reports whether the exported identifier at c belongs to a type or another package, rather than to this package.
func namesFieldOrMethod(c *astutil.Cursor) bool {
	switch parent := c.Parent().(type) {
	case *ast.SelectorExpr:
		return c.Name() == "Sel"
	case *ast.KeyValueExpr:
		return c.Name() == "Key"
	case *ast.Field:
		return c.Name() == "Names"
	case *ast.FuncDecl:
		return parent.Recv != nil
	}
	return false
}
