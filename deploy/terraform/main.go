// Command terraform-provider-hoist is the provider for Terraform and OpenTofu. docs/guides/terraform.md is its manual.
package main

import (
	"fmt"
	"os"

	"github.com/hoistflags/hoist/deploy/terraform/internal/provider"
)

var version = "dev" // set by "make dist"

func main() {
	if err := provider.Serve(version); err != nil {
		fmt.Fprintln(os.Stderr, "terraform-provider-hoist:", err)
		os.Exit(1)
	}
}
