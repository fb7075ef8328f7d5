package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/system/awsauth"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// bucket stores backups or exported events in S3-compatible object storage. It implements backup.Store and export.Destination.
type bucket struct {
	address string
	client  *minio.Client
	chain   *awsChain
	name    string
	folder  string // key prefix with a trailing slash, or empty
}

const removeTimeout = 10 * time.Second // for deleting a failed backup

// openBucket parses the value of a setting, such as https://s3.eu-central-1.amazonaws.com/BUCKET/FOLDER. It sends no request, and needs no
// credentials yet. Every use needs a context with a deadline.
func openBucket(setting, address string) (*bucket, error) {
	option := "--" + strings.ReplaceAll(setting, "_", "-")
	at, err := url.Parse(address)
	if err != nil || at.Host == "" || at.Scheme != "https" && at.Scheme != "http" || at.User != nil ||
		at.RawQuery != "" || strings.Trim(at.Path, "/") == "" {
		return nil, failure.New(option+" https://s3.eu-central-1.amazonaws.com/BUCKET/FOLDER",
			"invalid %s: expected an http or https URL with a host and a bucket, and no credentials or query", setting)
	}
	b := &bucket{address: address}
	name, folder, _ := strings.Cut(strings.Trim(at.Path, "/"), "/")
	b.name = name
	if folder != "" {
		b.folder = path.Clean(folder) + "/"
	}
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, failure.New(option+" https://"+at.Host+"/BUCKET/FOLDER", "%s: invalid bucket name %q: %v", setting, name, err)
	}
	chain := &awsChain{region: s3utils.GetRegionFromURL(*at)}
	b.chain = chain
	region := cmp.Or(chain.region, os.Getenv("AWS_REGION")) // backups and exports may be in different regions
	b.client, err = minio.New(at.Host, &minio.Options{Creds: credentials.New(chain), Secure: at.Scheme == "https", Region: region,
		Transport: outbound.NewTransport(&http.Transport{DisableCompression: true})}) // objects are read back byte for byte
	if err != nil {
		return nil, failure.New("another address", "%s: %v", setting, err)
	}
	return b, nil
}

// checkS3Credentials returns an error if a setting names a bucket, and the environment has no source of credentials. It sends no request,
// so credentials that come from the network are only checked at the first use.
func (s *settings) checkS3Credentials(ctx context.Context) error {
	for _, o := range []struct{ setting, address string }{{"backup_s3", s.BackupS3}, {"export_s3", s.ExportS3}} {
		if o.address == "" {
			continue
		}
		b, err := openBucket(o.setting, o.address)
		if err != nil {
			return err
		}
		if err := b.chain.config().Check(ctx); err != nil {
			return failure.New(awsauth.Hint, "%s: no AWS credentials for %s: %v", o.setting, b.client.EndpointURL().Host, err)
		}
	}
	return nil
}

// putOptions returns the options for every upload. In a bucket with Object Lock, Amazon S3 rejects objects and parts without a checksum.
func (*bucket) putOptions() minio.PutObjectOptions {
	return minio.PutObjectOptions{ContentType: "application/octet-stream", SendContentMd5: true}
}

func (b *bucket) String() string { return b.address }

func (*bucket) Setting() string { return "backup_s3" }

func (b *bucket) Names(ctx context.Context) (names []string, err error) {
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.folder}) {
		err = errors.Join(err, o.Err)
		names = append(names, strings.TrimPrefix(o.Key, b.folder))
	}
	return names, err
}

// Put uploads a file, which is atomic in S3, and reads it back. It deletes the object if any step or verify fails.
func (b *bucket) Put(ctx context.Context, name string, file *io.SectionReader, verify func(back io.Reader) error) error {
	_, err := b.client.PutObject(ctx, b.name, b.folder+name, file, file.Size(), b.putOptions())
	if err == nil {
		err = b.readBack(ctx, name, verify)
	}
	if err != nil { // even if PutObject failed, since only its response may have been lost
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout) // ctx may have expired
		defer cancel()
		err = errors.Join(err, b.Remove(ctx, name))
	}
	return err
}

func (b *bucket) readBack(ctx context.Context, name string, verify func(back io.Reader) error) error {
	object, err := b.client.GetObject(ctx, b.name, b.folder+name, minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	return errors.Join(verify(object), object.Close())
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.client.RemoveObject(ctx, b.name, b.folder+name, minio.RemoveObjectOptions{})
}

// Clean does nothing, because uploads are atomic.
func (*bucket) Clean(func(string) bool) {}

// Upload implements export.Destination. Unlike Put, it does not read the object back, so write-only credentials suffice. The store verifies
// the checksum, which buckets with object lock require.
func (b *bucket) Upload(ctx context.Context, name string, content []byte) error {
	options := b.putOptions()
	options.ContentType, options.DisableMultipart = "application/gzip", true
	_, err := b.client.PutObject(ctx, b.name, b.folder+name, bytes.NewReader(content), int64(len(content)), options)
	return err
}
