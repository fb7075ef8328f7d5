package server

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/outbound"
)

// Whatever the environment contains, the credential chain of this test binary can only reach mocks on loopback.
func init() {
	credentialsProxy = func(r *http.Request) (*url.URL, error) {
		if r.URL.Hostname() != "127.0.0.1" {
			return nil, fmt.Errorf("the test has no mock for %s", r.URL.Host)
		}
		return nil, nil
	}
}

// isolateAWS removes the machine's AWS settings, disables instance metadata, and points STS and instance metadata at mock.
func isolateAWS(t *testing.T, mock string) {
	t.Helper()
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	missing := filepath.Join(t.TempDir(), "missing")
	for name, value := range map[string]string{"AWS_CONFIG_FILE": missing, "AWS_SHARED_CREDENTIALS_FILE": missing, "AWS_MAX_ATTEMPTS": "1",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_EC2_METADATA_SERVICE_ENDPOINT": mock, "AWS_ENDPOINT_URL_STS": mock} {
		t.Setenv(name, value)
	}
}

// mockAWS serves STS, container and instance credentials, and an empty bucket. Each access key names its source.
func mockAWS(signatures io.Writer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
		sts := func(key string) {
			fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
				<SessionToken>session</SessionToken><Expiration>%s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
				r.FormValue("Action"), key, expires)
		}
		role := func(key string) {
			fmt.Fprintf(w,
				`{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": "secret", "Token": "session", "Expiration": %q}`, key, expires)
		}
		switch path := r.URL.Path; {
		case strings.HasPrefix(path, "/bucket"):
			_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
			key, _, _ := strings.Cut(credential, "/")
			fmt.Fprintln(signatures, strings.TrimSpace(key+" "+r.Header.Get("X-Amz-Security-Token")))
			io.WriteString(w, "<ListBucketResult/>")
		case r.FormValue("WebIdentityToken") == "expired":
			http.Error(w, "<ErrorResponse><Error><Code>ExpiredTokenException</Code></Error></ErrorResponse>", http.StatusBadRequest)
		case r.FormValue("Action") == "AssumeRoleWithWebIdentity":
			sts("web-" + r.FormValue("WebIdentityToken"))
		case r.FormValue("Action") == "AssumeRole":
			sts("assumed")
		case path == "/container":
			role("container-" + r.Header.Get("Authorization"))
		case path == "/latest/api/token":
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
			io.WriteString(w, "imdsv2")
		case path == "/latest/meta-data/iam/security-credentials/":
			io.WriteString(w, "hoist")
		case path == "/latest/meta-data/iam/security-credentials/hoist":
			role("instance-" + r.Header.Get("X-Aws-Ec2-Metadata-Token"))
		default:
			http.NotFound(w, r)
		}
	}
}

func TestBucket_CredentialChain(t *testing.T) {
	const arn = "arn:aws:iam::123456789012:role/hoist"
	token, expired := writeTempFile(t, "token", "one"), writeTempFile(t, "expired", "expired")
	profiles := writeTempFile(t,
		"credentials", "[base]\naws_access_key_id=file\naws_secret_access_key=secret\n[role]\nsource_profile=base\nrole_arn="+arn)
	for name, c := range map[string]struct {
		env       []string // MOCK stands for the mock's URL
		want, err string
	}{
		"environment": {
			env: []string{
				"AWS_ACCESS_KEY_ID=env", "AWS_SECRET_ACCESS_KEY=s", "AWS_WEB_IDENTITY_TOKEN_FILE=" + token, "AWS_ROLE_ARN=" + arn,
			}, want: "env",
		},
		"profile":      {env: []string{"AWS_SHARED_CREDENTIALS_FILE=" + profiles, "AWS_PROFILE=base"}, want: "file"},
		"assumed role": {env: []string{"AWS_SHARED_CREDENTIALS_FILE=" + profiles, "AWS_PROFILE=role"}, want: "assumed session"},
		"web identity": {env: []string{"AWS_WEB_IDENTITY_TOKEN_FILE=" + token, "AWS_ROLE_ARN=" + arn}, want: "web-one session"},
		"CA bundle": {
			env: []string{
				"AWS_WEB_IDENTITY_TOKEN_FILE=" + token, "AWS_ROLE_ARN=" + arn, "AWS_CA_BUNDLE=" + createCertificates(t, "other")("ca.pem"),
			}, want: "web-one session",
		},
		"container": {
			env:  []string{"AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/container", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=" + token},
			want: "container-one session",
		},
		"instance": {env: []string{"AWS_EC2_METADATA_DISABLED=false"}, want: "instance-imdsv2 session"},
		"rejected web identity does not fall back": {
			env: []string{"AWS_WEB_IDENTITY_TOKEN_FILE=" + expired, "AWS_ROLE_ARN=" + arn, "AWS_EC2_METADATA_DISABLED=false"},
			err: "ExpiredTokenException"},
		"unknown profile": {env: []string{"AWS_PROFILE=typo"}, err: "typo"},
		"none":            {err: "backup_s3: no AWS credentials"},
	} {
		t.Run(name, func(t *testing.T) {
			var signatures syncBuffer
			s := startPrivateCAServer(t, mockAWS(&signatures))
			require.NoError(t, outbound.SetCAFile(s.caFile))
			isolateAWS(t, s.url)
			t.Setenv("AWS_REGION", "eu-central-1")
			for _, pair := range c.env {
				name, value, _ := strings.Cut(strings.Replace(pair, "=MOCK", "="+s.url, 1), "=")
				t.Setenv(name, value)
			}
			b, err := openBucket("backup_s3", s.url+"/bucket")
			require.NoError(t, err)
			err = (&settings{BackupS3: s.url + "/bucket"}).checkS3Credentials(t.Context())
			require.Empty(t, s.paths.String(), "config check sends no request")
			if err == nil {
				_, err = b.Names(t.Context())
			}
			if c.err != "" {
				require.ErrorContains(t, err, c.err)
			} else {
				require.NoError(t, err)
			}
			require.Equal(t, c.want, strings.TrimSpace(signatures.String()))
		})
	}
}

func TestConfigCheck_WarnsOfMissingS3Credentials(t *testing.T) {
	mock := httptest.NewServer(mockAWS(io.Discard))
	defer mock.Close()
	isolateConfig(t)
	isolateAWS(t, mock.URL)
	got := runHoist(t, "config", "check", "--backup-s3", mock.URL+"/bucket")
	require.Zero(t, got.Code, got.Stderr)
	require.Contains(t, got.Stderr, "warning: backup_s3: no AWS credentials")
}

func TestAWSChain_RereadsRotatedToken(t *testing.T) {
	mock := httptest.NewServer(mockAWS(io.Discard))
	defer mock.Close()
	isolateAWS(t, mock.URL)
	path := writeTempFile(t, "token", "")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", path)
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/hoist")
	chain := &awsChain{} // without any region
	for _, token := range []string{"first", "second"} {
		require.NoError(t, os.WriteFile(path, []byte(token), 0o600))
		lease, err := chain.config().Retrieve(t.Context())
		require.NoError(t, err)
		require.Equal(t, "web-"+token, lease.Value.AccessKeyID)
		require.WithinDuration(t, time.Now().Add(30*time.Minute), lease.Refresh, time.Minute)
		require.WithinDuration(t, time.Now().Add(time.Hour), lease.Expires, time.Minute)
	}
}

// Amazon S3 requires a checksum on each object and each part in a bucket with Object Lock. MinIO does not.
func TestBucket_UploadsWithChecksums(t *testing.T) {
	var uploads atomic.Int32
	s := startPrivateCAServer(t, func(w http.ResponseWriter, r *http.Request) {
		digest := md5.New()
		io.Copy(digest, r.Body)
		w.Header().Set("ETag", `"etag"`)
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		switch {
		case r.Method == http.MethodPut && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(digest.Sum(nil)):
			http.Error(w, "<Error><Code>InvalidRequest</Code><Message>Content-MD5 is required</Message></Error>", http.StatusBadRequest)
		case r.Method == http.MethodPut:
			uploads.Add(1)
		default:
			io.WriteString(w, "<Result><Bucket>locked</Bucket><UploadId>1</UploadId></Result>")
		}
	})
	require.NoError(t, outbound.SetCAFile(s.caFile))
	isolateAWS(t, s.url)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_REGION", "eu-central-1")
	b, err := openBucket("backup_s3", s.url+"/locked")
	require.NoError(t, err)
	for size, parts := range map[int]int32{100: 1, 17 << 20: 2} {
		require.NoError(t, b.Put(t.Context(), "a.backup", io.NewSectionReader(bytes.NewReader(make([]byte, size)), 0, int64(size)),
			func(io.Reader) error { return nil }), size)
		require.Equal(t, parts, uploads.Swap(0), size)
	}
}

// Presigning with a known region and static keys sends no request.
func TestOpenBucket_PrefersTheRegionOfTheURL(t *testing.T) {
	mock := httptest.NewServer(mockAWS(io.Discard))
	defer mock.Close()
	isolateAWS(t, mock.URL)
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_REGION", "us-west-2")
	for address, region := range map[string]string{"https://s3.eu-central-1.amazonaws.com": "eu-central-1", mock.URL: "us-west-2"} {
		b, err := openBucket("backup_s3", address+"/bucket")
		require.NoError(t, err)
		signed, err := b.client.PresignedGetObject(t.Context(), b.name, "backup", time.Minute, nil)
		require.NoError(t, err)
		require.Contains(t, signed.Query().Get("X-Amz-Credential"), "/"+region+"/s3/")
	}
}

func TestOpenBucket_ValidatesAddress(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "a")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "b")
	addresses := map[string]bool{
		"https://s3.example.com/bucket": true, "https://s3.example.com/bucket/a/b/": true, "https://s3.example.com/": false,
		"https://s3.example.com/b": false, "https://s3.example.com/my bucket": false,
		"s3://bucket/a": false, "s3.example.com/bucket": false, "https://a:b@s3.example.com/bucket": false,
		"https://s3.example.com/bucket?x=1": false,
	}
	for address, ok := range addresses {
		_, err := openBucket("backup_s3", address)
		require.Equal(t, ok, err == nil, address)
	}
}
