// Package identities has the commands for accounts, users, groups, policies, keys and quotas.
package identities
