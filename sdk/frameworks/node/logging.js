import { createServer } from 'node:http';
import pino from 'pino';
import { address, user } from './cases.js';
import { exitOnSignal, flags } from './flags.js';

const logError = console.error;
console.error = (...args) => {
  flags.failRequest();
  logError(...args);
};

const logger = pino({
  hooks: {
    logMethod(args, method, level) {
      if (level >= 50) flags.failRequest(); // error and fatal
      method.apply(this, args);
    },
  },
});

const server = createServer((request, response) => {
  const name = request.url.slice(1).split('?')[0];
  flags.boolean(name, false, user);
  const log = name.endsWith('pino') ? logger.child({ user }) : console;
  log[name.includes('error') ? 'error' : 'warn'](`message of ${name}`);
  response.end();
});
exitOnSignal(server.listen(address));
