//go:build !linux

package server

import "net"

func listenS3(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }
