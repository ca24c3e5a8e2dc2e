// Package md5x8 advances up to eight MD5 hashes in the same vector instructions.
//
// Each step of MD5 needs the result of the previous one, so one stream cannot keep a processor busy. Eight streams take
// little more time than one. This package hashes in place, and works on hashes of crypto/md5. So a caller can
// hash a stream alone or with others, and change that at any time.
package md5x8
