apiVersion: v2
name: hoist
description: Feature flags and progressive delivery, as a cluster with embedded Raft
type: application
# make dist replaces both with the version of hoist.
version: 0.0.0-dev
appVersion: latest
kubeVersion: ">=1.25.0-0"
home: https://github.com/hoistflags/hoist
