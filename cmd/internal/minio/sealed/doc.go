// Package sealed encrypts and decrypts the bodies of MinIO's admin API that contain secrets.
//
// A body has 32 bytes of salt, one byte for the algorithm, a nonce of 8 bytes, and a stream of the library sio. Its key derives from
// the secret that signs the request.
package sealed
