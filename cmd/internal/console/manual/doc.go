// Package manual shows the manual in the console. It needs no other host, because the pages are a part of the binary.
package manual
