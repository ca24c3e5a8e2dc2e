// Package reconcile compares a wanted State of policies, groups, users and keys with an account, and makes the writes that are missing.
// Both of its modes plan the same steps, which a dry run only reports, and which a rehearsal tries against IAM's limits.
//
// An Addition owns nothing, so it removes nothing and changes no status. It plans each entry just before its writes, and again if it loses
// a race. So any number of gateways and commands can add one state at once. Nothing records what was added.
//
// A Follower owns what it has created, and marks that: a user with a tag, a group or policy with its path, and a key in its description.
// It changes nothing else. It plans everything first, so that its caller can refuse the removals. It takes many transactions, and may end
// after any of them. So a user is disabled before anything that gives it rights is changed, and enabled only after all of that has arrived.
//
// People can sign in at any time. So their users, and the groups that admit them, are also disabled while they are new or have a problem.
// Of a person, a Follower owns only the marked keys and the attachments of the source's policies.
package reconcile
