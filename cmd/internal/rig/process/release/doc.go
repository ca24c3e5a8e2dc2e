// Package release lists the released commits, and builds them from the repository's history.
// The tests of both compatibility promises start from it, so no file in the work tree can weaken them.
package release
