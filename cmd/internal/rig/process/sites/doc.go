// Package sites tests a source and its standby as two real servers: pairing, promotions, planned switches and the way back.
package sites
