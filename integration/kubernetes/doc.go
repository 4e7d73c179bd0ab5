// Package kubernetes tests the Helm chart on the Kubernetes cluster that kubectl points to, in a
// new namespace that it deletes afterwards. It needs kubectl, helm, a default storage class and
// room for five small pods. "make kubernetes" runs it:
//
//	KUBE_IMAGE   REPOSITORY:TAG of an image that the cluster can pull; without it the test is skipped
//	KUBE_VALUES  the absolute path of a file with more values for the chart; optional
package kubernetes
