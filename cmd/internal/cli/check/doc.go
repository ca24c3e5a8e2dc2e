// Package check has the commands that find and repair damage, in a running cluster and in a stopped store.
package check
