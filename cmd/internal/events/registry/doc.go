// Package registry stores records that contain secrets, such as the targets of events, in the system tablet.
//
// A record is named sealed/NAMESPACE/NAME, and needs chain.FeatureChanges. Its value is JSON:
//
//	{"format": 1, "public": ANY, "sealed": "BASE64"}
//
// sealed is nonce (12 bytes), ciphertext and tag of AES-256-GCM. The key is HKDF-SHA-256 of the cluster secret, without salt, with
// "catena registry " and the record's name as the info. The additional data is the text of public, so a secret cannot be paired
// with another address. A record does not name its cluster secret: readers try the earlier ones, and Reseal moves it to the current one.
package registry
