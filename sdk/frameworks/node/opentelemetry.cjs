// Wraps Node's servers before the SDK does. Without an exporter, it sends nothing.
const assert = require('node:assert');
const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http');

new HttpInstrumentation();
assert(require('node:http').Server.prototype.emit.__wrapped);
