// Package disktest counts what calls would cost on a hard disk, so that tests can bound seeks and flushes without a clock.
//
// The count is stricter than a real disk in one way: there is no page cache, so each read counts. It is kinder in another:
// names, sizes and the journal of the file system cost nothing. bench/harddisk measures real file systems.
package disktest
