package main

import (
	"flag"
	"fmt"
	"net"
	"os"
	"runtime/debug"
)

func main() {
	addr := flag.String("s3", "127.0.0.1:9100", "address to listen on")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: floor [-s3 ADDRESS] DIR")
		os.Exit(2)
	}
	if err := run(*addr, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "floor:", err)
		os.Exit(1)
	}
}

func run(addr, dir string) error {
	debug.SetGCPercent(400) // a small heap would be collected dozens of times a second
	s, err := newServer(dir)
	if err != nil {
		return err
	}
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	return s.serve(ln)
}
