// Package kubernetes tests the manifests in packaging/kubernetes and packaging/kubernetes-shards.
//
// By day it renders them, and checks their settings. With -nodes it starts a Kubernetes cluster in network namespaces,
// and types the commands of docs/kubernetes.md while a client places orders. That needs root, and
// `.ci/run kubernetes` installs its programs.
//
// The nodes reach no registry. So image.sh stands in for `docker build`, and cluster.sh for `kind load`.
package kubernetes
