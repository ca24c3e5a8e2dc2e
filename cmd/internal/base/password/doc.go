// Package password recognizes the passwords that somebody would guess first.
package password
