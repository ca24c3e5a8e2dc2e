// Package grow has the commands that add, drain, replace and remove stores and nodes, and show the plan.
package grow
