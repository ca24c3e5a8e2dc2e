// Package mapcodec encodes a cluster map, or the change from one map to another. FORMAT.md describes the bytes.
package mapcodec
