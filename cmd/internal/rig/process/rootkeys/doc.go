// Package rootkeys tests named keys and root keys with real servers, and with a real Vault on loopback. It has only tests.
package rootkeys
