/** The OpenFeature provider. It needs {@code dev.openfeature:sdk}, which the application adds. */
package com.github.hoistflags.openfeature;
