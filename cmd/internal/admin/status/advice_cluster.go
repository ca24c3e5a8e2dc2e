package status

import (
	"fmt"
	"strings"
)

// This file has the advice of `catena status` that differs in a cluster of several nodes.

// withHost prefixes the advice about a store with the host on which to follow it. needsJoin is set if the advice offers
// a start with an empty directory, which its node cannot do.
func withHost(advice, host string, needsJoin bool) string {
	if advice == "" {
		return ""
	}
	if needsJoin {
		advice += "; prefer `catena store replace`, because this node has too few other working directories to restart without the damaged or failed one: " +
			"such a start must join as a new node, with only empty directories and --join TOKEN@HOST"
	}
	if !mentionsServerOrPath(advice) {
		return fmt.Sprintf("it is on host %s; %s", host, advice)
	}
	return fmt.Sprintf("it is on host %s, to which \"the server\" and all paths refer; %s", host, advice)
}

// mentionsServerOrPath reports whether advice refers to something that depends on the host.
func mentionsServerOrPath(advice string) bool {
	return strings.Contains(advice, "server") || strings.ContainsAny(advice, `/\`)
}
