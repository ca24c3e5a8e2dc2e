// Package input reads what users write: text files, sizes, durations, times, booleans, addresses and paths.
//
// Flags, environment variables and files share these parsers. Each accepts the usual spellings that have only one meaning,
// and everything that Catena prints. The error of a parser says what it wants. It does not quote the text, which may be secret.
package input
