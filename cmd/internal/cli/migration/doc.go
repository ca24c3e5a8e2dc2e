// Package migration has `catena migrate` and its subcommands.
package migration
