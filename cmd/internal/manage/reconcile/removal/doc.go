// Package removal decides whether a pass may take identities away. It is pure.
//
// An export does not tell an identity that was deleted from one that the source has lost. So a pass needs other evidence that the
// source still has its data, and even then removes only a few. An identity that the source lists as disabled needs no evidence.
package removal
