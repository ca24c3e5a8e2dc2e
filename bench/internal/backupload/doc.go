// Backupload is the client of bench/years. It uses buckets as backup programs do.
//
//	backupload -endpoint ADDRESS [-clients N] [FLAG...] MODE
//
// The keys are in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. SIGTERM ends a mode early. It prints the number of objects, the seconds
// that they took together, and the seconds of the slowest request.
//
// These modes use a -bucket of millions of numbered objects. Each folder has 100,000 of them, with random names.
// Every hundredth has 4 KiB, and the others have 32 bytes.
//
//	put      writes the objects from -first up to -objects. It creates the bucket if necessary, with object lock if -locked is set
//	head     asks for -samples random objects in that range
//	get      reads and verifies as many of those with 4 KiB
//	list     lists -samples keys, from the folder of -first on
//	retain   lists as many versions, and then sets the retention of each, in the order of the listing
//	delete   lists as many keys, and then deletes them in that order, 1,000 in each request
//	expire   lets the folder of -first expire after a day, and waits until it is empty
//	watch    sets a rule that checks each object every day, and removes none
//
// These modes use the buckets blocks, packs and logs, which year.go describes:
//
//	age      fills them until they take -live MiB on all disks together, and then replaces their objects -turnovers times
//	read     reads and verifies -samples objects of a -bucket once
//	write    writes as many to it, and deletes them afterwards
package main
