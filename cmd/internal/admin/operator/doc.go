// Package operator carries out what an operator asks of a running cluster. Operator handles the operations of adminapi with the
// masters, the stores of all nodes and the gateway. It knows nothing of HTTP or of the command line.
package operator
