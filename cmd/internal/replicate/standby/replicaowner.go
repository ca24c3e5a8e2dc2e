package standby

import "strings"

// This file encodes who may write to a single replica: a bucket that receives copies at a site that is no standby. The text is
// stored in tablet.Migration.Source, where the buckets of a standby have the id of their pairing.

// The text has one of these prefixes, so that a caller cannot choose one that equals the id of a pairing.
const (
	singleSource = "bucket "
	// startingSource marks a bucket that nobody can write to, until it has proved empty.
	startingSource = "starting "
)

// replicaOwner is what follows the prefix.
type replicaOwner struct {
	// opener is the id of the user or role that has opened the replica. An id has no space.
	opener string
	// source identifies the bucket that is copied. The opener chooses it, so it can be any text.
	source string
}

func (o replicaOwner) format(prefix string) string { return prefix + o.opener + " " + o.source }

// parseReplicaOwner reverses format. It reports false if the text has another prefix.
func parseReplicaOwner(text, prefix string) (o replicaOwner, ok bool) {
	rest, ok := strings.CutPrefix(text, prefix)
	if !ok {
		return replicaOwner{}, false
	}
	o.opener, o.source, _ = strings.Cut(rest, " ")
	return o, true
}
