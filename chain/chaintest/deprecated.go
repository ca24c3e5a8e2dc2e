package chaintest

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
