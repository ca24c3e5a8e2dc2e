// Package consoletest tests the console without a browser: it runs a whole server in the test's process, and sends forms to it.
// Tests that need scripts or a layout are in ../browser.
package consoletest
