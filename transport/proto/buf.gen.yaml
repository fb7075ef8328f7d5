# Regenerates transport/api from this folder; run it here:
#
#	cd transport/proto && npx --yes @bufbuild/buf@1.76.0 generate
#
# The plugins are tools of go.mod, so their versions are pinned there. `go run` starts them, because `go tool` ignores GOFLAGS and would
# compile the standard library again. The output is committed: building and testing hoist needs neither buf nor Node.
# `git diff --exit-code transport/api` after it is the freshness check.
version: v2
clean: true
plugins:
  - local: [go, run, google.golang.org/protobuf/cmd/protoc-gen-go]
    out: ../api
    opt: [paths=source_relative]
  - local: [go, run, connectrpc.com/connect/cmd/protoc-gen-connect-go]
    out: ../api
    opt: [paths=source_relative, simple]
