// Package dirfile reads and writes small files with a checksum, such as the identity and the keys
// in a data directory.
//
// A file has a header line and a body:
//
//	catena-<kind> v<version> crc32c=<8 hex> len=<decimal>\n
//	<body, exactly len bytes>
//
// The checksum (Castagnoli) covers kind, version and body. It detects truncation, flipped bits, and
// files that were renamed to another kind.
//
// Write replaces a file atomically: it writes a temporary file, syncs and renames it, and syncs the
// directory. If it returns nil, the new content survives a crash. After an error or a crash, the
// file has either the old or the new content.
package dirfile
