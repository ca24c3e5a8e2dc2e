// Diskload is the client of bench/harddisk. Unlike catena bench, it reads each object once, so that no read comes from a cache.
//
//	diskload -endpoint ADDRESS -bucket NAME -objects N -size KIB [-clients N] put|get
//
// The keys are in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. The mode put creates the bucket, and writes objects whose keys arrive
// in random order. The mode get reads and verifies them in another order, or with -range only a part of each. SIGTERM ends either early.
//
// It prints the number of operations, their bytes, the seconds that they took together, and the 99th percentile of their times.
package main
