package disksort

import "io"

// Each visits the records of a Scan in order. It stops at the first error.
func Each(cfg Config, scan Scan, visit func(record []byte) error) error {
	s := New(cfg, scan, nil)
	defer s.Close()
	for {
		record, err := s.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = visit(record)
		}
		if err != nil {
			return err
		}
	}
}
