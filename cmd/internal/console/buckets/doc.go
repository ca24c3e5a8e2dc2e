// Package buckets has the console's pages that list, create, configure and restore buckets.
//
// Settings are read and written as S3 requests of the signed-in user, with the gateway's own XML types. A form changes only
// the fields that it shows, in the setting as it is stored when the form is sent. S3 has no conditional write for settings,
// so a change by another client within that one request can still be lost.
package buckets
