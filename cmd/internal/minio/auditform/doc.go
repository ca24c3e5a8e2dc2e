// Package auditform writes the audit log in the form that MinIO's webhooks expect.
//
// Unlike MinIO's, a record has only the headers and parameters that package audit selects, and so no signature, token or key.
// The field catena has the whole entry, because MinIO's form has no place for a decision and its reason.
package auditform
