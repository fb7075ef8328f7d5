// Written by hoist, which replaces it when it starts. In nginx.conf:
//
//   include …/hoist.conf;
//   server { set $hoist_route ROUTE; … }
//
// It computes the same buckets as every SDK, so a user gets the same variant everywhere.

import fs from 'fs';

const folder = 'ROUTES_FOLDER/', suffix = '.route';

const read = route => fs.readFileSync(folder + route + suffix, 'utf8').trim();

// loaded returns the splits that a worker reads, or the error, to the edge.
function loaded(r) {
  try {
    const routes = fs.readdirSync(folder).filter(name => name.endsWith(suffix)).map(name => name.slice(0, -suffix.length));
    r.return(200, 'hoist\n' + routes.map(route => route + ' ' + read(route) + '\n').join(''));
  } catch (e) {
    r.return(500, 'hoist\n' + e.message);
  }
}

// target returns the target of a request, or an empty string if the route is unknown; loaded reports the cause.
function target(r) {
  let line;
  try {
    line = read(r.variables.hoist_route);
  } catch (e) {
    return '';
  }
  // REVISION|EPOCH|USER|SALT IN HEX|TARGET WITHOUT USER ID|FROM,TARGET,FROM,TARGET,…|ON,VALUE,TARGET,…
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

// sent returns a header, or cookie:NAME. A repeated header or cookie counts as missing.
function sent(r, from) {
  const headers = name => r.rawHeadersIn.filter(h => h[0].toLowerCase() === name).map(h => h[1]);
  if (from.startsWith('cookie:')) return cookieValue(headers('cookie').join(';'), from.slice(7));
  const found = headers(from.toLowerCase());
  return found.length === 1 ? found[0] : '';
}

// cookieValue returns the value of a cookie, or an empty string. hoist's /decision uses the same rules.
function cookieValue(header, name) {
  const found = header.split(';').filter(pair => pair.includes('=') && trim(pair.slice(0, pair.indexOf('='))) === name);
  if (found.length !== 1) return '';
  // Before njs 0.8, a header is a byte string. The round trip decodes it, and replaces invalid UTF-8 with U+FFFD.
  let value = trim(Buffer.from(found[0].slice(found[0].indexOf('=') + 1)).toString());
  if (value.includes('\uFFFD')) return '';
  if (value.length >= 2 && value.startsWith('"') && value.endsWith('"')) {
    value = value.slice(1, -1);
    if (value.includes('\\')) return '';
  }
  try {
    const decoded = decodeURIComponent(value);
    return decoded.includes('\uFFFD') ? value : decoded;
  } catch (e) {
    return value; // not percent-encoded
  }
}

// trim removes spaces and tabs only. String.trim also removes other Unicode whitespace.
function trim(s) {
  let from = 0, to = s.length;
  while (from < to && ' \t'.includes(s[from])) from++;
  while (from < to && ' \t'.includes(s[to - 1])) to--;
  return s.slice(from, to);
}

const rotate = (x, n) => (x << n) | (x >>> (32 - n));
const scramble = x => Math.imul(rotate(Math.imul(x, 0xcc9e2d51), 15), 0x1b873593);

// bucket is MurmurHash3 (32 bit) of salt and key, each prefixed with its length.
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
