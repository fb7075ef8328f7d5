// Package freeport finds addresses for clusters whose servers all run on this machine.
package freeport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
)

// A stopped server must get its ports back, so the range lies below the ephemeral ports (32768 and up on Linux), which an outgoing
// connection of another process could take meanwhile.
const (
	first = 12_000
	count = 20_000
)

// blockSize is the number of ports that a process reserves at a time, by listening on the first of them until it exits. Otherwise two
// processes could both find a port free before either binds it.
const blockSize = 50

var (
	mu       sync.Mutex
	next     = rand.IntN(count/blockSize) * blockSize // offset of the next port; concurrent processes start at different blocks
	reserved = map[int]net.Listener{}                 // by the offset of the block
)

// Addresses returns unused loopback addresses. Successive calls return different addresses, even if earlier ones are not bound yet, and
// so do calls in other processes.
func Addresses(n int) ([]string, error) {
	if err := finishUnlockedFork(); err != nil {
		return nil, fmt.Errorf("cannot prepare to probe ports: %w", err)
	}
	mu.Lock()
	defer mu.Unlock()
	var addresses []string
	var failed error
	for range count {
		if len(addresses) == n {
			return addresses, nil
		}
		offset := next
		next = (next + 1) % count
		address := fmt.Sprintf("127.0.0.1:%d", first+offset)
		if offset%blockSize != 0 {
			if failed = checkFree(address); failed == nil {
				addresses = append(addresses, address)
			}
		} else if reserved[offset] == nil {
			if reserved[offset], failed = net.Listen("tcp", address); failed != nil {
				next = (offset + blockSize) % count
			}
		}
	}
	return nil, fmt.Errorf("cannot find %d free ports between %d and %d: %w", n, first, first+count-1, failed)
}

// finishUnlockedFork completes the only fork that ignores syscall.ForkLock, which checkFree relies on. On Linux, package os tests for pidfd
// support with a short-lived child when it first starts or finds a process.
func finishUnlockedFork() error {
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		return err
	}
	return self.Release()
}

// checkFree checks that an address is free for both TCP and UDP, because gossip uses both.
func checkFree(address string) error {
	// A child that is forked meanwhile would keep the port bound until it executes its program. On other systems, package net takes this
	// lock itself.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return errors.Join(err, tcp.Close())
	}
	return errors.Join(tcp.Close(), udp.Close())
}
