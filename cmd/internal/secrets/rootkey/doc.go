// Package rootkey provides the root keys that are kept outside the data directories: in a file, in a variable, or in Vault's Transit engine.
package rootkey
