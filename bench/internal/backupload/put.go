package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/valyala/fasthttp"

	"catena/s3api/sigv4"
)

const (
	folderSize = 100_000
	// largeEvery is the distance between the objects whose bytes are too many for their rows.
	largeEvery = 100
	// patience is how long a PUT is repeated while the server sheds load.
	patience = 2 * time.Minute
)

func folder(object int) string { return fmt.Sprintf("backups/%05d/", object/folderSize) }

func digest(object int) [sha256.Size]byte { return sha256.Sum256([]byte(strconv.Itoa(object))) }

func key(object int) string {
	name := digest(object)
	return fmt.Sprintf("%s%x", folder(object), name[:12])
}

func content(object int) []byte {
	b := digest(object)
	if object%largeEvery == 0 {
		return bytes.Repeat(b[:], 4096/len(b))
	}
	return b[:]
}

func (l *load) ensureBucket(ctx context.Context, bucket string, isLocked bool) error {
	exists, err := l.client.BucketExists(ctx, bucket)
	if err != nil || exists {
		return err
	}
	return l.client.MakeBucket(ctx, bucket, minio.MakeBucketOptions{ObjectLocking: isLocked})
}

// put does not use minio-go, whose CPU time the server would lack.
func (l *load) put(ctx context.Context) (result, error) {
	if err := l.ensureBucket(ctx, l.bucket, l.isLocked); err != nil {
		return result{}, err
	}
	client := &fasthttp.HostClient{Addr: l.endpoint, MaxConns: l.clients}
	signer := sigv4.Signer{AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY")}
	return l.each(ctx, l.objects-l.first, func(_ context.Context, i int) error {
		for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
			status, err := l.putOnce(client, signer, l.first+i)
			if err != nil || status == http.StatusOK {
				return err
			}
			if status != http.StatusServiceUnavailable || time.Since(began) > patience {
				return fmt.Errorf("put object %d: status %d", l.first+i, status)
			}
		}
	})
}

func (l *load) putOnce(client *fasthttp.HostClient, signer sigv4.Signer, object int) (status int, err error) {
	request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(response)
	target := "/" + l.bucket + "/" + key(object)
	signer.Time = time.Now()
	fields, _ := signer.Header(sigv4.Unsigned{Method: http.MethodPut, Target: target, Host: l.endpoint}, "UNSIGNED-PAYLOAD")
	request.Header.SetMethod(http.MethodPut)
	request.Header.SetNoDefaultContentType(true)
	request.SetRequestURI("http://" + l.endpoint + target)
	for _, f := range fields {
		request.Header.Set(f.Name, f.Value)
	}
	request.SetBodyRaw(content(object))
	err = client.Do(request, response)
	return response.StatusCode(), err
}
