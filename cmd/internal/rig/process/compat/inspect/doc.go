// Command inspect reads source trees of Catena for package compat, and prints a JSON list with one result for each.
//
//	inspect OLDEST_RELEASE ... NEWEST_RELEASE WORK_TREE
//
// It finds declarations by their types and uses, never by their names or packages, so code may move within cmd.
// It is a module of its own, so that apidiff and x/tools do not choose versions of the product's dependencies.
package main
