// Package replication has the commands that keep copies of buckets at other sites.
package replication
