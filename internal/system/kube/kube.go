// Package kube connects to a Kubernetes cluster the way kubectl does.
//
// It uses the dynamic client only. The typed ones would bring every type of Kubernetes into the binary.
package kube

import (
	"errors"
	"fmt"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/transport"
)

// FieldManager is the name under which Kubernetes records the fields that hoist wrote.
const FieldManager = "hoist"

// Cluster is a client of one API server.
type Cluster struct {
	dynamic.Interface
	Address   string // URL of the API server
	Namespace string // namespace of the kubeconfig context or the pod
}

// Connect loads a kubeconfig file and selects a context, or the current one if context is empty. Without a path it tries KUBECONFIG,
// ~/.kube/config, and the pod's service account. It does not contact the API server.
func Connect(path, context string) (*Cluster, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = path
	rules.MigrationRules = nil // they would write to the home directory
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: context})
	config, err := loader.ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New(
			"no Kubernetes cluster is configured: name a kubeconfig file, set KUBECONFIG, or run in a pod with a service account")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the kubeconfig: %w", err)
	}
	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, fmt.Errorf("cannot read the namespace of the kubeconfig: %w", err)
	}
	config.UserAgent = FieldManager
	config.QPS = -1 // the default of five calls a second would delay a rollback; the API server has limits of its own
	reloadRejectedToken(config)
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("cannot use the kubeconfig: %w", err)
	}
	return &Cluster{Interface: client, Address: config.Host, Namespace: namespace}, nil
}

// reloadRejectedToken makes the client read its token file again after a 401 response. By default client-go keeps sending a rotated
// token for up to a minute, which would delay a rollback.
func reloadRejectedToken(config *rest.Config) {
	source := transport.NewCachedFileTokenSource(config.BearerTokenFile)
	if _, err := source.Token(); err != nil {
		return // no token file: client-go uses the other credentials
	}
	config.BearerToken, config.BearerTokenFile = "", ""
	config.Wrap(transport.ResettableTokenSourceWrapTransport(source))
}
