// Package dialect translates identity policies that were written for MinIO. The two languages have the same grammar, but some actions
// and resources mean more at MinIO. Stored unchanged, such an Allow would not work, and such a Deny would not protect.
//
// Where no exact translation exists, the result allows less, or the document is refused.
package dialect
