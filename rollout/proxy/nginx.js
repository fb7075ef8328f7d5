// Written by hoist, which replaces it when it starts. In nginx.conf:
//
//   include …/hoist.conf;
//   server { set $hoist_route ROUTE; … }
//
// It computes the same buckets as every SDK, so each person is on the same side everywhere.

import fs from 'fs';

const folder = 'ROUTES_FOLDER/', suffix = '.route';

const read = route => fs.readFileSync(folder + route + suffix, 'utf8').trim();

// loaded tells the edge what a worker reads, or why it cannot.
function loaded(r) {
  try {
    const routes = fs.readdirSync(folder).filter(name => name.endsWith(suffix)).map(name => name.slice(0, -suffix.length));
    r.return(200, 'hoist\n' + routes.map(route => route + ' ' + read(route) + '\n').join(''));
  } catch (e) {
    r.return(500, 'hoist\n' + e.message);
  }
}

// target is where a request goes; empty: nothing is known of the route, and loaded says why.
function target(r) {
  let line;
  try {
    line = read(r.variables.hoist_route);
  } catch (e) {
    return '';
  }
  // REVISION|EPOCH|USER|SALT IN HEX|TARGET OF NOBODY|FROM,TARGET,FROM,TARGET,…|ON,VALUE,TARGET,…
  const part = line.split('|');
  const matches = part[6] ? part[6].split(',') : [];
  for (let i = 0; i < matches.length; i += 3) if (sent(r, matches[i]) === matches[i + 1]) return matches[i + 2];
  const user = sent(r, part[2]);
  if (!user) return part[4];
  const hash = bucket(Buffer.from(part[3], 'hex'), Buffer.from(user));
  const pieces = part[5].split(',');
  for (let i = pieces.length - 2; i > 0; i -= 2) if (Number(pieces[i]) <= hash) return pieces[i + 1];
  return pieces[1];
}

// sent reads a header, or cookie:NAME. One that is there twice says nothing.
function sent(r, from) {
  const cookie = from.startsWith('cookie:') ? from.slice(7) + '=' : null;
  const name = cookie ? 'cookie' : from.toLowerCase();
  let found = r.rawHeadersIn.filter(h => h[0].toLowerCase() === name).map(h => h[1]);
  if (cookie) found = found.join(';').split(';').map(c => c.trim()).filter(c => c.startsWith(cookie)).map(c => unescape(c.slice(cookie.length)));
  return found.length === 1 ? found[0] : '';
}

// unescape decodes %XX. What is not written that way is meant as it is.
function unescape(text) {
  try {
    return decodeURIComponent(text);
  } catch (e) {
    return text;
  }
}

const rotate = (x, n) => (x << n) | (x >>> (32 - n));
const scramble = x => Math.imul(rotate(Math.imul(x, 0xcc9e2d51), 15), 0x1b873593);

// bucket is MurmurHash3 (32 bit) of salt and key, each behind its length.
function bucket(salt, key) {
  const n = 8 + salt.length + key.length, s = Buffer.alloc(n + 3);
  s.writeUInt32LE(salt.length, 0);
  salt.copy(s, 4);
  s.writeUInt32LE(key.length, 4 + salt.length);
  key.copy(s, 8 + salt.length);
  let h = 0, i = 0;
  for (; i + 4 <= n; i += 4) h = (Math.imul(rotate(h ^ scramble(s.readInt32LE(i)), 13), 5) + 0xe6546b64) | 0;
  if (i < n) h ^= scramble(s.readInt32LE(i));
  h ^= n;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

export default {target, loaded};
