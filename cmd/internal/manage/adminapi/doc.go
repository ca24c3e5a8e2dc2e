// Package adminapi defines the admin API: its operations, their types and errors, and the client. Package admin/listener serves it.
//
// Each [Operation] is declared once, beside its types. The client sends it with [Operation.Call], the operator binds a function
// to it, and docs/reference/admin-api.md is generated from the table of all, [Routes]. That page shows the comments of the operations,
// their types and fields, so these speak to the author of a script. They are Markdown, with links from the root of the module.
//
// Scripts and older releases rely on all that is on the wire: fields may be added, but never removed or changed.
package adminapi
