// Package bench implements `catena bench`. It benchmarks one S3 endpoint, or compares two, and
// reports rates, latencies, and the server's CPU time and memory.
//
// Terms:
//
//   - target: an endpoint under test. If it runs on this machine, pids are its processes.
//   - phase: the measurement of one operation with one object size. Each worker performs one
//     operation after the other (closed loop). Settings.Rate spaces them, to offer a fixed load.
//   - slice: a part of a phase against one target. With two targets, the slices alternate in the
//     order A B B A A B B A, so that other load and drift of the machine affect both equally.
//     Ratios compare adjacent slices.
//
// To be fair and accurate:
//
//   - The content of every object is unique and incompressible. Every GET is compared byte by byte,
//     and a single wrong byte makes the run fail.
//   - Failed operations are not retried. They are counted by error code and excluded from latencies
//     and rates.
//   - Workers do not share keys, so no operation can fail because of another worker's delete.
//   - Latency is measured from the call to the last byte, with HDR histograms of three digits. An
//     operation in progress at the end of a slice is completed and counted.
//   - The CPU time of a server is that of its processes during the whole phase, including the
//     slices of the other target, so that deferred work is counted. A local server shares the
//     machine with the client, whose CPU time is reported as well.
//
// Compare returns the ratios between two endpoints (`catena bench compare`). Plot draws one or more
// reports as an SVG image for a web page (`catena bench plot`).
//
// The JSON report has a version, see result.go. results/ has the reports that docs/performance.md quotes.
package bench
