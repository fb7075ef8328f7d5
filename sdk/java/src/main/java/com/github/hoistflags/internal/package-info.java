/** The evaluator. This package is not part of the API and may change in any release. */
package com.github.hoistflags.internal;
