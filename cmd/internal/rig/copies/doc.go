// Package copies judges a standby or another target of a replication by what S3 and IAM clients see. It shares no code with
// the product's own comparison.
//
// A Reader describes a store as Facts, and Compare finds the differences between two quiet stores, whatever has written to them.
//
// A History writes to a source at random, and keeps a ledger. Each key, each bucket's settings, and the directory is a subject with
// one writer, which records the subject's facts after each request. If a copy claims to be complete up to a time, each of its facts
// must be that after the last write that was acknowledged before that time, or a later one.
package copies
