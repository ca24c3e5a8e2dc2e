// Package inputtest helps to test that parsers refuse excess in little memory.
package inputtest
