// Package website defines the website setting of a bucket: its validation, its redirects, and the host names of sites.
// The package is pure. s3api/BROWSERS.md describes how the gateway serves a site.
package website
