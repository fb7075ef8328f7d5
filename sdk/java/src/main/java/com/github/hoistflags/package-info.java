/** The Java SDK of hoist. Start with {@link com.github.hoistflags.HoistClient}. */
package com.github.hoistflags;
