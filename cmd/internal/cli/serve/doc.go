// Package serve has the commands that run a server, or show its settings, keys, health and version.
package serve
