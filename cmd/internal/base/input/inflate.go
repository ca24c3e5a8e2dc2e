package input

import (
	"fmt"
	"io"
)

// Inflate returns all data of a decompressor, or an error if that has more than limit bytes. It calls open twice. The first pass only
// counts, so that a small file cannot fill the memory before it is refused.
func Inflate(open func() (io.ReadCloser, error), limit Size) ([]byte, error) {
	r, err := open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	size, err := io.Copy(io.Discard, io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if size > int64(limit) {
		return nil, fmt.Errorf("larger than %s after decompression", limit)
	}
	again, err := open()
	if err != nil {
		return nil, err
	}
	defer again.Close()
	data := make([]byte, size)
	_, err = io.ReadFull(again, data)
	return data, err
}
