package com.github.hoistflags;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.stream.DoubleStream;
import org.junit.jupiter.api.Test;

class BackoffTest {
  private static final double HOUR_MS = 3_600_000;

  @Test
  void outageLimit_withFlagsIsDividedAmongAddressesAndNeverRises() {
    assertEquals(5000, Backoff.outageLimitMs(true, 1, 0));
    assertEquals(5000, Backoff.outageLimitMs(true, 1, HOUR_MS));
    assertEquals(1250, Backoff.outageLimitMs(true, 4, HOUR_MS));
  }

  @Test
  void outageLimit_withoutFlagsRisesAfterAMinute() {
    assertEquals(5000, Backoff.outageLimitMs(false, 4, 59_999));
    assertEquals(30_000, Backoff.outageLimitMs(false, 4, 60_000));
  }

  @Test
  void delay_staysBelowItsLimit() {
    assertTrue(
        DoubleStream.generate(() -> Backoff.delayMs(0, 1250)).limit(1000).allMatch(ms -> ms < 500));
    assertTrue(
        DoubleStream.generate(() -> Backoff.delayMs(5000, 1250))
            .limit(1000)
            .allMatch(ms -> ms < 1250));
  }
}
