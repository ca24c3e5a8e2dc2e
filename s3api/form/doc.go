// Package form parses the HTML forms of PostObject and checks them against their POST policies. See ../BROWSERS.md.
//
// Read reads the fields before the file, whose size is bounded. The caller verifies their signature (package sigv4), calls
// Form.Check, and then streams the file. All errors are *s3err.Error.
package form
