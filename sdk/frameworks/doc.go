// Package frameworks tests that the SDKs count requests correctly in real frameworks. See README.md.
package frameworks
