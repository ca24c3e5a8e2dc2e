// Package layout contains only tests, which check the structure of the source tree. In particular,
// they restrict imports. Pure packages must not reach a clock, a disk or a socket, so that they can
// be simulated and explored. And s3api, objectd and master must not import each other, so that each
// can be replaced. They also check the links in all documents, and the pages that code names.
package layout
