// Package foreign copies to a foreign target: any S3 service that is not a Catena. It keeps the current version of each key there,
// with its metadata, tags and lock.
//
// Such a target chooses its own version ids and dates. So a copy is never addressed by its version id, and a retention there is
// never shortened. In this package, "here" is the source, and a variable named there is the copy.
package foreign
