// Package disksort sorts more records than fit in memory. Work on a whole disk uses it to visit rows in the order of their bytes.
//
// A Sorter scans its input once, writes sorted runs to a scratch file, and merges them. If the file does not fit, or cannot be
// written or read, it divides the records into ranges that fit, and scans the input again for each. So a full or read-only disk
// costs time, but never the order.
package disksort
