// Package manifest implements flags as code. It parses flags, segments and schedules from YAML files, exports them, and describes the
// difference between two sets of definitions.
//
// The only strict decoder is the evaluator's. This package converts YAML to JSON for it, expands the short form of flags, and maps errors
// to file and line. An object with a finding of severity "error" is excluded from the content, and the caller must then apply nothing.
// Export is canonical: exporting what Parse read from an export yields the same bytes.
//
//	sources, err := manifest.Files(os.DirFS("flags"), ".")
//	content, findings := manifest.Parse(sources...)
//	if findings.Failed() {
//		return errors.New(findings.String())
//	}
//	commands := fsm.Diff(scope, environment, content, false)
//
// Subpackage cloudbees reads and writes CloudBees configuration as code, and subpackage importer translates the flags of other systems.
package manifest
