package apitest

import "github.com/hoistflags/hoist/transport/internal/nodetest"

// This file repeats the names of nodetest, so that a test of the API needs only one fixture.

type Node = nodetest.Node

const (
	Epoch     = nodetest.Epoch
	ClusterID = nodetest.ClusterID
)

var (
	DevScope               = nodetest.DevScope
	NewNode                = nodetest.NewNode
	NewNodeWithEpoch       = nodetest.NewNodeWithEpoch
	NewNodeAtNewestVersion = nodetest.NewNodeAtNewestVersion
	BoolFlagServing        = nodetest.BoolFlagServing
	TokenID                = nodetest.TokenID
	TokenCredential        = nodetest.TokenCredential
	ServerGrant            = nodetest.ServerGrant
	ClientGrant            = nodetest.ClientGrant
)
