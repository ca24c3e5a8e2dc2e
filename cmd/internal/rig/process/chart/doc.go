// Package chart tests the Helm chart in deploy/helm.
//
// The long test installs it at a real API server with real controllers, in namespaces that have no route to the machine's
// network. The test takes the place of kubelet and DNS: it runs the unchanged command of each pod as a process, with its own
// root directory, user and address.
package chart
