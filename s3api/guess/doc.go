// Package guess slows down those who guess passwords.
package guess
