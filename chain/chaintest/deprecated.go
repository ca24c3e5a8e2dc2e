package chaintest

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
)

// Say is a former name.
//
// Deprecated: use Logf.
func (t *Trace) Say(format string, args ...any) { t.Logf(format, args...) }

// Words is a former name.
//
// Deprecated: use Verbose.
func (t *Trace) Words() bool { return t.Verbose() }

// RunScenario runs the commands of a scenario, and returns the output of each.
//
// Deprecated: use RunIndex, or add a scenario to chain/testdata.
func RunScenario(commands []string) []string { return runScenario(commands) }

// Digest returns a hash of everything that limits the exploration, with defaults applied.
//
// Deprecated: campaigns keep no results that a digest could identify. Compare the scopes themselves.
func (s Scope) Digest() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%+v", s.withDefaults()))
	return hex.EncodeToString(sum[:8])
}
