// Package backup reads and writes the backup of the masters, and prepares data directories for a restore. The restore
// itself runs at the next start; see package master/restore. FORMAT.md describes the files.
package backup
