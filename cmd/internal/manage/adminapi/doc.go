// Package adminapi defines the admin API: its operations, their types and errors, and the client. Package admin/listener serves it.
package adminapi
