// Command catena runs and operates an object store. `catena server DIR...` runs a complete
// store in one process, alone or as a node of a cluster. `master`, `objectd` and `s3api` run one
// role each. The other commands inspect and control the store.
//
// This package has only the command tree. The commands are in cmd/internal/cli, and the server is in
// cmd/internal/server. The tests here run whole command lines.
//
// Exit codes: 0 for success, 1 for a failure, 2 for a wrong command line or setting, and 3 if
// a second signal stopped the server at once.
package main
