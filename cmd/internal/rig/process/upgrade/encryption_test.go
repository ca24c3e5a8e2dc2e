//go:build upgrade

package upgrade

import (
	"encoding/base64"

	"github.com/stretchr/testify/require"
)

func (w *writer) writeEncrypted() {
	const mode = "X-Amz-Server-Side-Encryption"
	bucket := w.makeBucket("encrypted")
	w.set("/"+bucket+"?encryption", `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>
		</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`, "AES256")
	source := w.writeSizes(bucket)
	require.Equal(w.t, "AES256", source.header.Get(mode))
	w.copy(bucket, "a stream for each part", w.complete(w.beginWithParts(bucket, "parts", source, 3), 2))
	w.beginWithParts(bucket, "open", source, 2, "X-Amz-Meta-Begun-By", w.bin.name)

	w.put(bucket, "named key", 1000, mode, "aws:kms", mode+"-Context", base64.StdEncoding.EncodeToString([]byte(`{"a":"b"}`)))
}
