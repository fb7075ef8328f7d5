package contract

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// startOfflineWithRejectedCache checks that a client serves nothing from a cache file.
func (s *scenario) startOfflineWithRejectedCache(file, why string) *client {
	s.Helper()
	s.proxy.closePort()
	c := s.startClient(object{"cacheFile": file})
	c.waitForEvent("ERROR")
	require.Equal(s, "PROVIDER_NOT_READY", c.evaluateBooleanForAnn("checkout").ErrorCode, why)
	return c
}

func TestCache_DamagedFileIsReplaced(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.cacheFileFromEarlierClient()
		intact, err := os.ReadFile(file)
		require.NoError(s, err)
		edited := bytes.Replace(intact, []byte("ann"), []byte("amy"), 1)
		if bytes.Equal(edited, intact) { // the format is not plain text
			edited[len(edited)/2] ^= 1
		}
		for why, content := range map[string][]byte{"empty": nil, "edited": edited} {
			require.NoError(s, os.WriteFile(file, content, 0o600))
			require.Len(s, s.startOfflineWithRejectedCache(file, why).exitAndGrepLog("cache file"), 1, why)
		}

		require.NoError(s, os.WriteFile(file, intact[:len(intact)/2], 0o600))
		c := s.startOfflineWithRejectedCache(file, "truncated")
		s.proxy.clearFaults()
		c.waitForEvent("READY")
		require.Len(s, c.exitAndGrepLog("cache file"), 1)
		s.proxy.closePort()
		s.startReadyClient(object{"cacheFile": file}).requireVariant("checkout", "on")
	})
}

func TestCache_FileOfAnotherEnvironmentIsRejected(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := s.cacheFileFromEarlierClient()
		other := newScenario(s.T, s.sdk, s.server)
		require.Len(s, other.startOfflineWithRejectedCache(file, "another token").exitAndGrepLog("cache file"), 1)

		s.startReadyClient(object{"cacheFile": file, "environment": s.environment}).exit()
		s.proxy.closePort()
		c := s.startClient(object{"cacheFile": file, "environment": other.environment})
		c.waitForEvent("ERROR")
		require.Equal(s, "PROVIDER_NOT_READY", c.evaluateBooleanForAnn("checkout").ErrorCode)
		rotated := s.startReadyClient(object{"cacheFile": file, "environment": s.environment, "token": s.createToken("srv")})
		rotated.requireVariant("checkout", "on")
	})
}

// The format belongs to the SDK. A file of another SDK is either read correctly, or rejected and replaced.
func TestCache_FileOfAnotherSDK(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		writers := inProcessSDKs()
		if len(writers) == 1 {
			writers = sdks[:1] // the Go service is installed for this
		}
		for _, sdk := range writers {
			if sdk.name == s.sdk.name && len(writers) > 1 {
				continue
			}
			writer := *s
			writer.sdk = sdk
			s.proxy.clearFaults()
			file := writer.cacheFileFromEarlierClient()
			s.proxy.closePort()
			c := s.startClient(object{"cacheFile": file})
			c.waitForEvent("ERROR")
			result := c.evaluateBooleanForAnn("checkout")
			s.proxy.clearFaults()
			c.waitForVariant("checkout", "on")
			if result.Variant != "on" {
				require.Equal(s, "PROVIDER_NOT_READY", result.ErrorCode, "file of %s", sdk.name)
				require.Len(s, c.exitAndGrepLog("cache file"), 1, "file of %s", sdk.name)
			}
		}
	})
}

func TestCache_IsPrivateAndKeepsItsAge(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file := filepath.Join(s.TempDir(), "new folder", "flags")
		s.proxy.injectFaults(faults{editFrame: addProgressAgeMs(hourMs)})
		s.startReadyClient(object{"cacheFile": file}).exit()
		content, err := os.ReadFile(file)
		require.NoError(s, err)
		require.NotContains(s, string(content), tokenSecret(s.token))
		if info, err := os.Stat(file); runtime.GOOS != "windows" {
			require.NoError(s, err)
			require.Zero(s, info.Mode().Perm()&0o077, "segments contain user IDs")
		}

		s.proxy.closePort()
		c := s.startReadyClient(object{"cacheFile": file})
		c.waitForEvent("STALE")
		result := c.evaluateBooleanForAnn("checkout")
		require.Equal(s, "on", result.Variant)
		require.True(s, result.Stale)
	})
}

func TestCache_WriteFailureIsLoggedOnce(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		folder := filepath.Join(s.TempDir(), "folder")
		s.proxy.injectFaults(faults{respond: respondUnavailable})
		c := s.startClient(object{"cacheFile": filepath.Join(folder, "flags")})
		c.waitForEvent("ERROR")
		require.NoError(s, os.RemoveAll(folder))
		require.NoError(s, os.WriteFile(folder, nil, 0o600))
		s.proxy.clearFaults()
		c.waitForEvent("READY")
		s.killFlag("payments")
		c.waitForVariant("payments", "off")
		require.Len(s, c.exitAndGrepLog("cache file"), 1)
	})
}

// The workers of an application often share one file. A worker whose server lags must not remove a kill from it.
func TestCache_LaggingProcessKeepsNewerFile(t *testing.T) {
	forEachInProcessSDK(t, func(s *scenario) {
		file, slow := s.tempFilePath(), newFaultProxy(s.T, s.server.url())
		slow.injectFaults(faults{respond: neverRespond})
		lagging := s.startClient(object{"cacheFile": file, "addr": slow.url()})
		slow.waitForStreamRequestAtIndex(0)
		current := s.startReadyClient(object{"cacheFile": file})
		snapshot := s.proxy.firstSnapshot()
		s.killFlag("payments")
		current.waitForVariant("payments", "off")
		current.exit()

		slow.injectFaults(faults{onlyProcedure: "Follow", respond: respondWithFrames(outdatedStream(snapshot, snapshot.GetEpoch(), 0)...)})
		slow.closeConnections()
		require.Empty(s, lagging.waitForReady().Error)
		lagging.requireVariant("payments", "on")
		lagging.exit()

		s.proxy.closePort()
		s.startReadyClient(object{"cacheFile": file}).requireVariant("payments", "off")
	})
}
