// Package people signs people in through an LDAP directory or OpenID providers, and keeps their records current.
//
// Each gateway has a [Service]. It turns a password or a token into an iam.Person, and stores that in the person's user. Requests are
// decided from that record, so only sign-ins and the background check talk to a provider.
//
// Rules:
//
//   - Only a definite answer takes access away: "no such person" from a directory that still has others. A provider that is down,
//     empty or misconfigured changes nothing, and shows in [Service.Report].
//   - OpenID cannot be asked about a person who is absent. So such a person lapses some time after their last sign-in.
//   - Somebody without any rights gets no record, because a public provider confirms everybody in the world.
//   - A read-only site changes no record. It signs in the people whom it knows.
package people
