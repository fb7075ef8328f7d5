// Package contract holds the tests that every SDK must pass. They drive an SDK's test service against real hoist servers through a
// fault-injecting proxy. Run them with "make contract"; sdk/spec/contract.md defines the protocol of a test service.
package contract
