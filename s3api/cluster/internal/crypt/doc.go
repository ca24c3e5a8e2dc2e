// Package crypt encrypts the bytes and digests of objects. Streams have the format DARE 2.0 of github.com/minio/sio. Keys and
// checksums are sealed with XChaCha20-Poly1305. "Encryption" in chain/tablet/FORMAT.md has the stored forms.
package crypt
