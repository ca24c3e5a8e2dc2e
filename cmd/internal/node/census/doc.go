// Package census lists the chunks in the stores of a node. A server with the build tag census serves that list, so that
// tests can compare the status with what the stores contain. It also serves its live heap and its goroutines.
// Other builds do not link this package.
package census
