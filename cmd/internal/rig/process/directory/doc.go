// Package directory runs real LDAP servers on loopback for tests: OpenLDAP, and Samba as Active Directory. Its own tests sign people
// in to a catena process through them.
//
// A test is skipped if its program is missing, unless CATENA_E2E_REQUIRED is set.
package directory
