// Package message names events, and encodes them in Amazon's or MinIO's form. It does no I/O.
package message
