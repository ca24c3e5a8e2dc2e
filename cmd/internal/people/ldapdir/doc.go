// Package ldapdir asks an LDAP directory about people: who has a name, whether a password is theirs, and which groups they are in.
//
// Only [ErrNoSuchPerson] and [ErrWrongPassword] are answers about a person. Every other error means that the directory is down or
// that the settings are wrong, and must take nothing away.
package ldapdir
