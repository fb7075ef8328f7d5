package conformance

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	backup "github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/internal/system/freeport"
)

const minIOUser, minIOSecret = "hoist", "only for tests"

// startMinIO runs MinIO until the test ends. Servers that the test starts inherit its credentials.
func startMinIO(t *testing.T) *minio.Client {
	t.Helper()
	t.Setenv("AWS_ACCESS_KEY_ID", minIOUser)
	t.Setenv("AWS_SECRET_ACCESS_KEY", minIOSecret)
	store, _ := startMinIOWithEnv(t)
	return store
}

// startMinIOWithEnv is startMinIO for parallel tests. It returns the credentials as environment variables.
func startMinIOWithEnv(t *testing.T) (*minio.Client, []string) {
	t.Helper()
	skipUnlessInstalled(t, "minio")
	const user, secret = minIOUser, minIOSecret
	at, err := freeport.Addresses(1)
	require.NoError(t, err)
	process := exec.CommandContext(t.Context(), "minio", "server", "--quiet", "--address", at[0], t.TempDir())
	process.Env = []string{
		"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + user, "MINIO_ROOT_PASSWORD=" + secret, "MINIO_BROWSER=off", "MINIO_UPDATE=off",
	}
	require.NoError(t, process.Start())
	t.Cleanup(func() { process.Wait() })
	store, err := minio.New(at[0], &minio.Options{Creds: credentials.NewStaticV4(user, secret, "")})
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		_, err := store.ListBuckets(t.Context())
		return err == nil
	}, time.Minute, 100*time.Millisecond, "MinIO did not start")
	return store, []string{"AWS_ACCESS_KEY_ID=" + user, "AWS_SECRET_ACCESS_KEY=" + secret}
}

// A server keeps its newest backups in the bucket in restorable form, and leaves other objects alone.
func TestBackup_UploadsToMinIO(t *testing.T) {
	store := startMinIO(t)
	require.NoError(t, store.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}))
	const foreign = "hoist/hoist-two-20260102T030405.000Z.backup"
	_, err := store.PutObject(t.Context(), "backups", foreign, strings.NewReader("x"), 1, minio.PutObjectOptions{})
	require.NoError(t, err)
	list := func(prefix string) (keys []string) {
		for object := range store.ListObjects(t.Context(), "backups", minio.ListObjectsOptions{Prefix: prefix}) {
			require.NoError(t, object.Err)
			keys = append(keys, object.Key)
		}
		return keys
	}

	path, err := hoistBinary()
	require.NoError(t, err)
	dir := t.TempDir()
	server := exec.Command(path, "server", "--bootstrap-expect", "1", "--http", "127.0.0.1:0",
		"--peer", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--insecure-no-auth",
		"--node-name", "one", "--data-dir", filepath.Join(dir, "data"), "--stop-with-stdin", "--log-level", "warn",
		"--backup-dir", filepath.Join(dir, "kept here too"), "--backup-s3", store.EndpointURL().String()+"/backups/hoist",
		"--backup-every", "100ms", "--backup-keep", "2")
	var message strings.Builder
	server.Stderr = &message
	stdin, err := server.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, server.Start())

	seen := map[string]bool{}
	require.Eventually(t, func() bool {
		keys := list("hoist/hoist-one-")
		for _, key := range keys {
			seen[key] = true
		}
		return len(seen) > 4 && len(keys) <= 3
	}, time.Minute, 10*time.Millisecond)
	require.NoError(t, stdin.Close())
	require.NoError(t, server.Wait(), message.String())

	for _, key := range list("hoist/hoist-one-") {
		stored, err := store.GetObject(t.Context(), "backups", key, minio.GetObjectOptions{})
		require.NoError(t, err)
		data, err := io.ReadAll(stored)
		require.NoError(t, err)
		_, _, err = backup.ReadBackup(data)
		require.NoError(t, err)
	}
	require.Contains(t, list("hoist/"), foreign)
	local, err := filepath.Glob(filepath.Join(dir, "kept here too", "*.backup"))
	require.NoError(t, err)
	require.NotEmpty(t, local)
}

// A backup that fails verification is deleted. If the deletion is denied too, the next backup replaces it.
func TestBackup_UnverifiableUploadsDoNotAccumulate(t *testing.T) {
	for _, mayDelete := range []bool{true, false} {
		store := s3mem.New()
		require.NoError(t, store.CreateBucket("backups"))
		s3 := gofakes3.New(store).Server()
		var reads, removals atomic.Int32
		at := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			object := strings.HasSuffix(r.URL.Path, ".backup")
			if object && r.Method == http.MethodGet {
				reads.Add(1)
			}
			if object && r.Method == http.MethodDelete {
				removals.Add(1)
			}
			if object && (r.Method == http.MethodGet || r.Method == http.MethodDelete && !mayDelete) {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			s3.ServeHTTP(w, r)
		}))
		t.Cleanup(at.Close)
		t.Setenv("AWS_ACCESS_KEY_ID", "hoist")
		t.Setenv("AWS_SECRET_ACCESS_KEY", "only for tests")
		path, err := hoistBinary()
		require.NoError(t, err)
		server := exec.Command(path, "server", "--bootstrap-expect", "1", "--http", "127.0.0.1:0",
			"--peer", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--insecure-no-auth",
			"--data-dir", t.TempDir(), "--stop-with-stdin", "--backup-s3", at.URL+"/backups", "--backup-every", "50ms")
		stdin, err := server.StdinPipe()
		require.NoError(t, err)
		require.NoError(t, server.Start())
		require.Eventually(t, func() bool { return reads.Load() > 4 }, time.Minute, 10*time.Millisecond)
		list, err := store.ListBucket("backups", nil, gofakes3.ListBucketPage{})
		require.NoError(t, err)
		require.NoError(t, stdin.Close())
		require.NoError(t, server.Wait())
		require.GreaterOrEqual(t, removals.Load(), int32(4), "one after each failure")
		require.LessOrEqual(t, len(list.Contents), 1, "may delete: %v", mayDelete)
	}
}
