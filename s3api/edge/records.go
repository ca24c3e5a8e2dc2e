package edge

import "sync"

// crypto/tls writes each record of 16 KiB with a system call, which costs more than its encryption. So long writes collect their records.

const (
	// recordSize is the most data in a record. recordBatch has room for eight records with their overhead.
	recordSize  = 16 << 10
	recordBatch = 8 * (recordSize + 64)
	// maxRecordBatches limits the memory that clients can hold by not reading. Further writes send each record by itself.
	maxRecordBatches = 64
)

var (
	recordBatches     = sync.Pool{New: func() any { return new([recordBatch]byte) }}
	recordBatchesUsed = make(chan struct{}, maxRecordBatches)
)

// writeRaw writes to the client, without its pace. After an error, the connection must be reset.
func (c *conn) writeRaw(p []byte) (int, error) {
	below := c.belowTLS
	if below == nil || len(p) <= recordSize {
		return c.raw.Write(p)
	}
	select {
	case recordBatchesUsed <- struct{}{}:
	default:
		return c.raw.Write(p)
	}
	memory := recordBatches.Get().(*[recordBatch]byte)
	below.batch = memory[:0]
	n, err := c.raw.Write(p)
	if err == nil {
		err = below.sendBatch()
	}
	below.batch = nil
	recordBatches.Put(memory)
	<-recordBatchesUsed
	return n, err
}

// collect adds a record to the batch. It first sends a batch that is full.
func (c *handshakeConn) collect(record []byte) (n int, err error) {
	if len(c.batch)+len(record) > cap(c.batch) {
		err = c.sendBatch()
	}
	c.batch = append(c.batch, record...)
	return len(record), err
}

func (c *handshakeConn) sendBatch() error {
	_, err := c.Conn.Write(c.batch)
	c.batch = c.batch[:0]
	return err
}
