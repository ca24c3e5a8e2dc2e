// Package cluster has the console's pages for operators: health, hosts and disks, plans, the copies of an object, graphs, and the
// live view. They call the admin API in process, and take their verdicts and advice from package status.
package cluster
