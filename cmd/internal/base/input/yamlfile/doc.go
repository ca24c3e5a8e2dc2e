// Package yamlfile parses the YAML files of users, and refuses those that would take much time or memory.
//
// The library has no limits, and several of its steps are quadratic. So a check precedes each step: of the text before the lexer,
// of the tokens before the parser, and of the aliases before a caller follows them. The checks only refuse. They never change a result.
package yamlfile
