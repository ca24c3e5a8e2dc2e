package standby

import "strings"

// The source of a single replica has one of these prefixes, so that a caller cannot name that of a pairing.
const (
	singleSource = "bucket "
	// startingSource marks a bucket that nobody can write to, until it has proved empty.
	startingSource = "starting "
)

// origin is what the record of a single replica stores as its source, after the prefix.
type origin struct {
	// opener is the id of the user or role that has opened the replica. An id has no space.
	opener string
	// source is what the opener has named. It can be any text.
	source string
}

func (o origin) format(prefix string) string { return prefix + o.opener + " " + o.source }

// parseOrigin reverses format. It reports false if the text has another prefix.
func parseOrigin(text, prefix string) (o origin, ok bool) {
	rest, ok := strings.CutPrefix(text, prefix)
	if !ok {
		return origin{}, false
	}
	o.opener, o.source, _ = strings.Cut(rest, " ")
	return o, true
}
