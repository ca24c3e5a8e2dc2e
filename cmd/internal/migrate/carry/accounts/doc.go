// Package accounts plans how the accounts of this cluster follow those of another Catena. It is pure.
//
// An entity keeps its id, and an account its canonical id. So references and ARNs stay valid, except those of the first account, whose
// id belongs to the cluster. A [Mapping] rewrites them.
//
// A plan changes only what has arrived from the same source. Once a bucket of the source is finished, those identities are in use here,
// and only lose the keys that the source revokes.
//
// An entity that refers to a missing group or policy is denied everything. So a plan writes users and roles before their groups and
// policies, and one of those that cannot move never lifts a Deny.
package accounts
