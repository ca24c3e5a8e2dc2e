// Package tlsconf provides the TLS configuration of the listeners.
//
// Certificate and key are read from files at start, and reloaded when the files change. Watch
// checks them every minute, and at once after SIGHUP. It compares their contents and not their
// modification times, because tools replace files with symbolic links or preserve times. If the
// new pair is not valid, this is logged and the old one stays in use.
//
// With self-signed certificates, the first start creates a CA and a server certificate. Every data
// directory (DIR) has a copy of both, so that the loss of a disk loses neither.
//
//	tls-self-signed.crt, .key   the CA; clients must trust the .crt once
//	tls-server.crt, .key        the certificate of the listeners, which is not a CA
//
// The CA is valid for 10 years. It signs a new server certificate if the old one expires within 30
// days or lacks a host name. Clients do not notice. Earlier releases created a single certificate
// that was both. It remains the CA until it expires, so clients that trust it need no new file.
//
// The minimum version is TLS 1.2, which all current S3 clients support.
package tlsconf
