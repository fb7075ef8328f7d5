package contract

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// requireRejected checks that a client serves nothing from a cache file.
func (s *scenario) requireRejected(file, why string) *client {
	s.Helper()
	s.proxy.closePort()
	c := s.start(object{"cacheFile": file})
	c.next("ERROR")
	require.Equal(s, "PROVIDER_NOT_READY", c.boolean("checkout").ErrorCode, why)
	return c
}

func TestCache_DamagedFileIsReplaced(t *testing.T) {
	run(t, func(s *scenario) {
		file := s.writeCache()
		intact, err := os.ReadFile(file)
		require.NoError(s, err)
		edited := bytes.Replace(intact, []byte("ann"), []byte("amy"), 1)
		if bytes.Equal(edited, intact) { // the format is not plain text
			edited[len(edited)/2] ^= 1
		}
		for why, content := range map[string][]byte{"empty": nil, "edited": edited} {
			require.NoError(s, os.WriteFile(file, content, 0o600))
			require.Len(s, s.requireRejected(file, why).logged("cache file"), 1, why)
		}

		require.NoError(s, os.WriteFile(file, intact[:len(intact)/2], 0o600))
		c := s.requireRejected(file, "truncated")
		s.proxy.heal()
		c.next("READY")
		require.Len(s, c.logged("cache file"), 1)
		s.proxy.closePort()
		s.connect(object{"cacheFile": file}).requireVariant("checkout", "on")
	})
}

func TestCache_FileOfAnotherEnvironmentIsRejected(t *testing.T) {
	run(t, func(s *scenario) {
		file := s.writeCache()
		other := newScenario(s.T, s.sdk, s.server)
		require.Len(s, other.requireRejected(file, "another token").logged("cache file"), 1)

		s.connect(object{"cacheFile": file, "environment": s.environment}).exit()
		s.proxy.closePort()
		c := s.start(object{"cacheFile": file, "environment": other.environment})
		c.next("ERROR")
		require.Equal(s, "PROVIDER_NOT_READY", c.boolean("checkout").ErrorCode)
		rotated := s.connect(object{"cacheFile": file, "environment": s.environment, "token": s.createToken("srv")})
		rotated.requireVariant("checkout", "on")
	})
}

// The format belongs to the SDK. A file of another SDK is either read correctly, or rejected and replaced.
func TestCache_FileOfAnotherSDK(t *testing.T) {
	run(t, func(s *scenario) {
		writers := localSDKs()
		if len(writers) == 1 {
			writers = sdks[:1] // the Go service is installed for this
		}
		for _, sdk := range writers {
			if sdk.name == s.sdk.name && len(writers) > 1 {
				continue
			}
			writer := *s
			writer.sdk = sdk
			s.proxy.heal()
			file := writer.writeCache()
			s.proxy.closePort()
			c := s.start(object{"cacheFile": file})
			c.next("ERROR")
			result := c.boolean("checkout")
			s.proxy.heal()
			c.waitForVariant("checkout", "on")
			if result.Variant != "on" {
				require.Equal(s, "PROVIDER_NOT_READY", result.ErrorCode, "file of %s", sdk.name)
				require.Len(s, c.logged("cache file"), 1, "file of %s", sdk.name)
			}
		}
	})
}

func TestCache_IsPrivateAndKeepsItsAge(t *testing.T) {
	run(t, func(s *scenario) {
		file := filepath.Join(s.TempDir(), "new folder", "flags")
		s.proxy.inject(faults{editFrame: ageBy(hourMs)})
		s.connect(object{"cacheFile": file}).exit()
		content, err := os.ReadFile(file)
		require.NoError(s, err)
		require.NotContains(s, string(content), tokenSecret(s.token))
		if info, err := os.Stat(file); runtime.GOOS != "windows" {
			require.NoError(s, err)
			require.Zero(s, info.Mode().Perm()&0o077, "segments contain user IDs")
		}

		s.proxy.closePort()
		c := s.connect(object{"cacheFile": file})
		c.next("STALE")
		result := c.boolean("checkout")
		require.Equal(s, "on", result.Variant)
		require.True(s, result.Stale)
	})
}

func TestCache_WriteFailureIsLoggedOnce(t *testing.T) {
	run(t, func(s *scenario) {
		folder := filepath.Join(s.TempDir(), "folder")
		s.proxy.inject(faults{respond: unavailable})
		c := s.start(object{"cacheFile": filepath.Join(folder, "flags")})
		c.next("ERROR")
		require.NoError(s, os.RemoveAll(folder))
		require.NoError(s, os.WriteFile(folder, nil, 0o600))
		s.proxy.heal()
		c.next("READY")
		s.kill("payments")
		c.waitForVariant("payments", "off")
		require.Len(s, c.logged("cache file"), 1)
	})
}

// The workers of an application often share one file. A worker whose server lags must not remove a kill from it.
func TestCache_LaggingProcessKeepsNewerFile(t *testing.T) {
	run(t, func(s *scenario) {
		file, slow := s.tempFile(), newProxy(s.T, s.server.url())
		slow.inject(faults{respond: hang})
		lagging := s.start(object{"cacheFile": file, "addr": slow.url()})
		slow.waitForStream(0)
		current := s.connect(object{"cacheFile": file})
		snapshot := s.proxy.firstSnapshot()
		s.kill("payments")
		current.waitForVariant("payments", "off")
		current.exit()

		slow.inject(faults{only: "Follow", respond: replay(outdated(snapshot, snapshot.GetEpoch(), 0)...)})
		slow.disconnect()
		require.Empty(s, lagging.ready().Error)
		lagging.requireVariant("payments", "on")
		lagging.exit()

		s.proxy.closePort()
		s.connect(object{"cacheFile": file}).requireVariant("payments", "off")
	})
}
