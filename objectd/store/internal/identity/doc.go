// Package identity reads and writes the file that says which store a directory holds, and which releases may open it.
package identity
