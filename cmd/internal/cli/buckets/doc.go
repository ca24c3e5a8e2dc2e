// Package buckets has the commands that measure, restore and clone buckets, and locate objects.
package buckets
