// Package keys stores the access key, the secret key and other secrets of a cluster. Every data
// directory (DIR) has a copy of them in a file with mode 0600, so that the loss of a DIR loses
// none.
//
// Rules:
//
//   - New keys are created only for a fresh node, whose DIRs have no formed identity. If an
//     existing node has no readable keys file, the start fails, even with a pair in the environment.
//     A new master key locks out all users, so the operator must ask for it.
//   - The file has a counter. The keys with the highest counter are used and copied to the other
//     DIRs. Files with another first account than the recorded one count as unreadable.
//   - Keys from the environment replace different stored ones, with a higher counter.
//   - Once the cluster has several nodes, the keys never change. A node gets them when it joins,
//     unless it only has stores, and does not start with other keys in its environment.
//   - Formatting or logging Keys and Pair never reveals secrets.
//
// The file has the format of package dirfile, kind "keys", version 1. Its JSON body has counter,
// access_key, secret_key and node_secret: 32 random bytes in hex, from which other secrets of the
// cluster are derived. After the loss of that master key, first_account has the canonical id of the first account.
// edition is a number, and is missing in older clusters. Unknown fields are preserved, so that a later release can add some.
package keys
