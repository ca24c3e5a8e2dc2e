// Package workload writes, overwrites, copies and deletes objects through S3 with several
// concurrent writers. It records which operations were acknowledged and which have an unknown
// outcome. Verify then checks that every acknowledged object is listed and has the right bytes, and
// that no partial write is visible. It also fails if a running store does not respond.
//
// Each writer has its own keys and performs one operation at a time. So the possible states of a
// key are known exactly: the last acknowledged one, and those of later operations with an unknown
// outcome.
package workload
