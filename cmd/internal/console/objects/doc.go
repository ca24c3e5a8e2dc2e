// Package objects has the console's pages for folders and objects. All bytes pass through the console, because a browser may be unable
// to reach the S3 port. They are streamed, so memory does not depend on the size of an object.
package objects
