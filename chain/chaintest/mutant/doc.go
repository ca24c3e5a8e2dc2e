// Package mutant compiles bugs into a test binary or a server, so that tests can check that a rig notices them.
//
// A patch is a file NAME.diff with a description and the source changes. All patches of a directory are
// compiled into one binary, because one binary for each would take minutes. There, a function that a patch
// changes has the form
//
//	if mutant.Active() == "TailBarrier" {
//		the body with the patch
//	} else {
//		the body as it is
//	}
//
// These sources exist only in a temporary directory, which the go command reads with -overlay.
package mutant
