// Package keys stores the access key, the secret key and other secrets of a cluster. Every data
// directory (DIR) has a copy of them in a file with mode 0600, so that the loss of a DIR loses
// none.
//
// Rules:
//
//   - New keys are created only for a fresh node, whose DIRs have no formed identity. If an
//     existing node has no readable keys file, the start fails, even with a pair in the environment.
//     A new master key locks out all users, so the operator must ask for it.
//   - The newest keys are used and copied to the other DIRs: those of a later generation, or else those with the highest
//     counter. Files with another first account than the recorded one count as unreadable.
//   - On a cluster's only node, keys from the environment replace different stored ones, with a higher counter.
//     A pair that was replaced in the running cluster is ignored there.
//   - A node gets the keys when it joins, unless it only has stores. Package keyring replaces them in a running cluster.
//   - Sealed keys stay sealed in every file and message. Only a backup has them unsealed, under its passphrase.
//   - Formatting or logging Keys and Pair never reveals secrets.
//
// The file has the format of package dirfile, kind "keys", version 1. Its JSON body has counter,
// access_key, secret_key and node_secret: 32 random bytes in hex, from which other secrets of the
// cluster are derived. After a change of that master key, first_account has the canonical id of the first account.
// edition is a number, and is missing in older clusters. Unknown fields are preserved, so that a later release can add some.
// A replacement adds the fields of [History].
//
// Version 2 is sealed by an outside root key. Its field sealed has the key's id, a newline, and the encrypted body of version 1.
// Beside it are counter, generation, access_key, first_account, edition, gossip_key, and secret_ids: a MAC under each cluster secret.
package keys
