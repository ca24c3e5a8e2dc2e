// Package policy parses and evaluates policies in Amazon's IAM language. It is pure: the caller
// supplies the policies, the principal and the condition keys, including the time.
//
// [Parse] compiles a document into an immutable [Policy]. [Evaluate] decides a [Request] against
// the [Set] of policies that apply to it, and names the deciding statement.
//
// Stored policies are parsed again whenever they are loaded, also by the previous release. So the
// grammar of Parse never changes. New spellings and new refusals belong in [Accept].
//
// # Where Amazon's documentation is ambiguous
//
//   - An operator without ForAllValues or ForAnyValue holds if any value of the key matches. Its
//     negation holds if none does. The empty string is a value like any other.
//   - A request value of the wrong type matches nothing, so it satisfies a negated operator.
//   - A pattern matches nothing if one of its variables has several values, or has neither a value
//     nor a default.
//   - In an ARN, only a final * matches across the five separating colons.
//   - NotPrincipal exempts a caller only if it lists the account, the role if there is one, and
//     the user or session.
//   - Numbers and dates are compared as float64. A date of exactly four digits is a year.
//
// # Differences from Amazon
//
// Two mistakes are accepted in an Allow statement, because policies written for other stores contain
// them and they grant nothing. One is a principal with a malformed account id. The other is an action
// that fits none of the resources. A Deny statement with either mistake is refused, because it would
// protect nothing.
//
// A trust policy admits a web identity only by naming its provider. "*" is not enough.
//
// Numbers in a policy must be smaller than 2^53 in magnitude, so that integers compare exactly.
//
// A bucket policy may name its bucket with wildcards. Principals are matched by name and need not
// exist. Parse does not check that a condition key applies to the statement's actions. CheckBucket does
// so in Deny statements, for the keys of listings and of existing tags.
//
// # Cost
//
// Both the policy and the request may be hostile. Parse limits size and nesting. Evaluate counts
// its work, and denies a request that needs more than a few milliseconds.
package policy
