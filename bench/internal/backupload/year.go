package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
)

// backups is a bucket with one kind of backup.
type backups struct {
	bucket string
	// size is that of an object. copies is how often the default code of four disks stores its bytes.
	size, copies int
	// percent is the bucket's part of the space.
	percent int
	// randomPercent is the part of the deletes that choose any object. The others take the oldest.
	randomPercent int
	isLocked      bool
}

var kinds = []backups{
	// Most blocks expire with their restore point. Those that a later one uses get a longer lock, and stay.
	{bucket: "blocks", size: 512 << 10, copies: 2, percent: 48, randomPercent: 50, isLocked: true},
	{bucket: "packs", size: 16 << 20, copies: 2, percent: 48, randomPercent: 100},
	{bucket: "logs", size: 8 << 10, copies: 3, percent: 4},
}

const (
	// daysPerTurnover is the number of steps in which all objects are replaced once. Each step first deletes, and then writes.
	daysPerTurnover = 20
	lockFor         = 2 * time.Second
)

// noise has all contents. Each key chooses its offset.
var noise = sync.OnceValue(func() []byte {
	b := make([]byte, 17<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it never fails
	return b
})

func (b *backups) content(key string) []byte {
	return noise()[crc32.ChecksumIEEE([]byte(key))%(1<<20):][:b.size]
}

func (b *backups) newKey() string {
	if b.randomPercent == 0 {
		return fmt.Sprintf("%s-%08x", time.Now().UTC().Format("2006/01/02/150405.000000"), rand.Uint32())
	}
	return fmt.Sprintf("%016x", rand.Uint64())
}

// stored is an object in one of the buckets.
type stored struct {
	kind *backups
	minio.ObjectInfo
}

// contents returns the objects of a bucket, the oldest first. It creates the bucket if necessary.
func (l *load) contents(ctx context.Context, b *backups) (found []stored, err error) {
	if err := l.ensureBucket(ctx, b.bucket, b.isLocked); err != nil {
		return nil, err
	}
	for o := range l.client.ListObjectsIter(ctx, b.bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: true}) {
		if o.Err != nil {
			return nil, o.Err
		}
		found = append(found, stored{b, o})
	}
	slices.SortStableFunc(found, func(a, b stored) int { return a.LastModified.Compare(b.LastModified) })
	return found, nil
}

// age writes the objects of all kinds at the same time, as jobs do that overlap.
func (l *load) age(ctx context.Context) (total result, err error) {
	live := make([][]stored, len(kinds))
	for i := range kinds {
		if live[i], err = l.contents(ctx, &kinds[i]); err != nil {
			return total, err
		}
	}
	for day := 0; day < max(l.turnovers*daysPerTurnover, 1) && ctx.Err() == nil; day++ {
		var added []stored
		for i := range kinds {
			b := &kinds[i]
			want := l.liveMiB << 20 / 100 * b.percent / (b.size * b.copies)
			if l.turnovers > 0 {
				due := want*(day+1)/daysPerTurnover - want*day/daysPerTurnover
				if live[i], err = l.prune(ctx, live[i], due); err != nil {
					return total, err
				}
			}
			for range want - len(live[i]) {
				added = append(added, stored{kind: b})
			}
		}
		rand.Shuffle(len(added), func(i, j int) { added[i], added[j] = added[j], added[i] })
		r, err := l.upload(ctx, added)
		if err != nil {
			return total, err
		}
		for _, o := range added[:r.objects] {
			i := slices.IndexFunc(kinds, func(b backups) bool { return b.bucket == o.kind.bucket })
			live[i] = append(live[i], o)
		}
		total = result{total.objects + r.objects, total.took + r.took, max(total.slowest, r.slowest)}
	}
	return total, nil
}

// upload writes new objects, and sets their keys and versions. It repeats those for which deleted ones have yet to make room.
func (l *load) upload(ctx context.Context, objects []stored) (result, error) {
	return l.each(ctx, len(objects), func(ctx context.Context, i int) error {
		o := &objects[i]
		o.Key = o.kind.newKey()
		options := minio.PutObjectOptions{DisableContentSha256: true, DisableMultipart: true, SendContentMd5: o.kind.isLocked}
		for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
			if o.kind.isLocked {
				options.Mode, options.RetainUntilDate = minio.Governance, time.Now().Add(lockFor)
			}
			content := o.kind.content(o.Key)
			info, err := l.client.Client.PutObject(ctx, o.kind.bucket, o.Key, bytes.NewReader(content), int64(len(content)), options)
			o.VersionID = info.VersionID
			if minio.ToErrorResponse(err).StatusCode != 507 || time.Since(began) > patience {
				return err
			}
		}
	})
}

// prune deletes some objects of one bucket, and returns the others. It extends the locks of as many.
func (l *load) prune(ctx context.Context, live []stored, count int) ([]stored, error) {
	var due []stored
	for range min(count, len(live)-1) {
		i := 0
		if rand.IntN(100) < live[0].kind.randomPercent {
			i = rand.IntN(len(live))
		}
		due, live = append(due, live[i]), slices.Delete(live, i, i+1)
	}
	if err := l.remove(ctx, due); err != nil || len(due) == 0 || !due[0].kind.isLocked {
		return live, err
	}
	extended := rand.Perm(len(live))
	_, err := l.each(ctx, min(count, len(live)), func(ctx context.Context, i int) error {
		o, mode, until := live[extended[i]], minio.Governance, time.Now().Add(2*lockFor)
		return l.client.PutObjectRetention(ctx, o.kind.bucket, o.Key, minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until, VersionID: o.VersionID})
	})
	return live, err
}

// remove deletes objects of one bucket. It does not wait for their locks, because a day takes only seconds.
func (l *load) remove(ctx context.Context, objects []stored) error {
	if len(objects) == 0 {
		return nil
	}
	var versions []minio.ObjectInfo
	for _, o := range objects {
		versions = append(versions, minio.ObjectInfo{Key: o.Key, VersionID: o.VersionID})
	}
	return l.removeAll(ctx, objects[0].kind.bucket, versions, minio.RemoveObjectsOptions{GovernanceBypass: objects[0].kind.isLocked})
}

func (l *load) chosenKind() (*backups, error) {
	i := slices.IndexFunc(kinds, func(b backups) bool { return b.bucket == l.bucket })
	if i < 0 {
		return nil, fmt.Errorf("the bucket is %q, but must be blocks, packs or logs", l.bucket)
	}
	return &kinds[i], nil
}

func (l *load) read(ctx context.Context) (result, error) {
	b, err := l.chosenKind()
	if err != nil {
		return result{}, err
	}
	live, err := l.contents(ctx, b)
	if err != nil {
		return result{}, err
	}
	order := rand.Perm(len(live))
	return l.each(ctx, min(l.samples, len(live)), func(ctx context.Context, i int) error {
		key := live[order[i]].Key
		return l.verify(ctx, key, b.content(key))
	})
}

func (l *load) verify(ctx context.Context, key string, want []byte) error {
	body, _, _, err := l.client.GetObject(ctx, l.bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	got := make([]byte, len(want))
	if _, err = io.ReadFull(body, got); err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("%s: the bytes differ from those that were written", key)
	}
	return err
}

func (l *load) write(ctx context.Context) (result, error) {
	b, err := l.chosenKind()
	if err != nil {
		return result{}, err
	}
	added := slices.Repeat([]stored{{kind: b}}, l.samples)
	r, err := l.upload(ctx, added)
	return r, cmp.Or(err, l.remove(ctx, added[:r.objects]))
}
