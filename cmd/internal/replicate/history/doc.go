// Package history keeps all versions of a bucket at another Catena, with their ids, dates, ETags and parts.
package history
