package com.github.hoistflags;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.nio.channels.UnsupportedAddressTypeException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Begins each connection to a host name at the next of its IP addresses; see "Searching" in
 * sdk/spec/stream.md. It is safe for concurrent use.
 */
final class Dialer {
  /** How long an IP address that does not respond delays the next one. */
  private static final int STAGGER_MS = 200;

  private final AtomicLong turn = new AtomicLong(ThreadLocalRandom.current().nextInt(1 << 30));

  /**
   * Returns the first connection that succeeds, in blocking mode. Only an interrupt ends the wait.
   */
  SocketChannel connect(InetAddress[] addresses, int port)
      throws IOException, InterruptedException {
    // A DNS server may rotate its records, which would cancel out the turns.
    List<InetAddress> ips =
        Arrays.stream(addresses).sorted(Comparator.comparing(InetAddress::getHostAddress)).toList();
    long first = turn.getAndIncrement();
    List<SocketChannel> channels = new ArrayList<>();
    SocketChannel winner = null;
    Exception failure = null;
    try (Selector selector = Selector.open()) {
      int started = 0;
      while (winner == null) {
        try {
          if (started < ips.size()) {
            InetAddress ip = ips.get(Math.floorMod(first + started++, ips.size()));
            winner = start(new InetSocketAddress(ip, port), selector, channels);
          } else if (channels.stream().noneMatch(SocketChannel::isOpen)) {
            break;
          }
          winner = winner != null ? winner : awaitOne(selector);
        } catch (IOException | UnsupportedAddressTypeException e) {
          failure = e;
        }
      }
      if (winner == null) {
        throw (ConnectException) new ConnectException().initCause(failure);
      }
      turn.addAndGet(started - 1); // Otherwise the successor of a dead address would get two turns.
    } finally {
      for (SocketChannel channel : channels) {
        if (channel != winner) {
          channel.close();
        }
      }
    }
    winner.configureBlocking(true); // Closing the selector has made that possible.
    return winner;
  }

  /** Adds a channel to the list, and returns it if it connects at once. */
  private static SocketChannel start(
      InetSocketAddress address, Selector selector, List<SocketChannel> channels)
      throws IOException {
    SocketChannel channel = SocketChannel.open();
    channels.add(channel);
    try {
      channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
      channel.configureBlocking(false).register(selector, SelectionKey.OP_CONNECT);
      return channel.connect(address) ? channel : null;
    } catch (IOException | UnsupportedAddressTypeException e) {
      channel.close();
      throw e;
    }
  }

  /**
   * Returns a channel that has connected, or null after a while. A channel that fails is closed.
   */
  private static SocketChannel awaitOne(Selector selector)
      throws IOException, InterruptedException {
    selector.selectedKeys().clear();
    selector.select(STAGGER_MS);
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    for (SelectionKey key : selector.selectedKeys()) {
      SocketChannel channel = (SocketChannel) key.channel();
      if (channel.finishConnect()) {
        return channel;
      }
    }
    return null;
  }
}
