// The hash profiles of other flag systems. They let an imported flag keep every user's variant.
import { isScalar, keyText } from "./context.js";
import { reject, type Scalar } from "./definition.js";
import { fnv, md5, Murmur, sha1, type Bucketing } from "./hashes.js";
import { coercedText, utf8 } from "./text.js";

interface Profile {
  /** Converts a value to a bucketing key; undefined if that system does not accept it as a key. */
  key(value: Scalar): string | undefined;
  /** `text` is the salt with the key in it. */
  hash(text: string, salt: string, key: string): number;
  /** The number of buckets. If absent, the hash is used directly as the position. */
  buckets?: number;
}

/** The key's placeholder in a salt. The last occurrence is replaced; without one, the key follows the salt. */
const KEY_MARK = "{key}";

const notEmpty = (value: Scalar) => coercedText(value) || undefined;
const truthy = (value: Scalar) => (value ? coercedText(value) : undefined);
const onlyText = (value: Scalar) => (typeof value === "string" && value) || undefined;
const textOrInteger = (value: Scalar) => (typeof value === "string" || Number.isSafeInteger(value) ? String(value) : undefined);
const asInPython = (value: Scalar) => (value === true ? "True" : value === false ? "False" : coercedText(value));
const murmur = (bytes: string, seed = 0) => new Murmur(seed).add(bytes).sum();

const PROFILES = new Map<string, Profile>([
  ["rox-md5", { key: keyText, hash: (_, salt, key) => md5(utf8(`${salt}.${key}`))[0] }],
  ["launchdarkly", { key: textOrInteger, hash: (text) => sha1(utf8(text)) }],
  ["unleash", { key: notEmpty, hash: (text) => murmur(utf8(text)), buckets: 100 }],
  ["unleash-variants", { key: notEmpty, hash: (text) => murmur(utf8(text), 86028157), buckets: 1000 }],
  ["flagd-v1", { key: notEmpty, hash: (text) => Math.min(2 * Math.abs(murmur(utf8(text)) | 0), 2 ** 32 - 1) }],
  ["flagd-v2", { key: notEmpty, hash: (text) => murmur(utf8(text)) }],
  ["flagd-v3", { key: notEmpty, hash: (text, salt, key) => murmur(salt.includes(KEY_MARK) ? cbor(text) : cborPair(salt, key)) }],
  ["growthbook-v1", { key: truthy, hash: fnv, buckets: 1000 }],
  ["growthbook-v2", { key: truthy, hash: (text) => fnv(String(fnv(text))), buckets: 10_000 }],
  ["flagsmith", { key: asInPython, hash: flagsmithBucket, buckets: 9998 }],
  ["goff", { key: onlyText, hash: (text) => fnv(utf8(text)), buckets: 100_000 }],
]);

/** Whether a hash accepts an integer beyond 2^53 as a key. The other systems would have rounded it. */
export function bucketsLongIds(hash: string | undefined): boolean {
  return !hash || hash === "murmur3-32" || hash === "rox-md5";
}

/** Compiles a profile. Two of them may name their number of buckets, as in goff/90000. */
export function profileBucketing(hash: string, salt: string): Bucketing {
  const [, name = hash, count] = /^(unleash-variants|goff)\/([1-9]\d*)$/.exec(hash) ?? [];
  const profile = PROFILES.get(name) ?? reject(`the hash ${JSON.stringify(hash)} is unknown`);
  const buckets = count ? Number(count) : profile.buckets;
  const at = salt.lastIndexOf(KEY_MARK);
  const [prefix, suffix] = at < 0 ? [salt, ""] : [salt.slice(0, at), salt.slice(at + KEY_MARK.length)];
  return (value) => {
    const key = isScalar(value) ? profile.key(value) : bucketsLongIds(name) ? keyText(value) : undefined;
    if (key === undefined) return undefined;
    const sum = profile.hash(prefix + key + suffix, salt, key);
    // Map a bucket to the middle of its part of the hash space, so that a rounded boundary still separates the same two buckets.
    return buckets ? Number((BigInt(2 * (sum % buckets) + 1) << 31n) / BigInt(buckets)) : sum;
  };
}

/** Encodes a string in CBOR (RFC 8949). */
function cbor(text: string): string {
  const bytes = utf8(text);
  const n = bytes.length;
  const head = n < 24 ? [0x60 + n] : n < 0x100 ? [0x78, n] : n < 0x10000 ? [0x79, n >> 8, n] : [0x7a, n >> 24, n >> 16, n >> 8, n];
  return String.fromCharCode(...head.map((byte) => byte & 0xff)) + bytes;
}

function cborPair(first: string, second: string): string {
  return "\x82" + cbor(first) + cbor(second);
}

/** MD5 modulo 9999. The last bucket would be 100 %, so a key that lands there is rehashed with the input repeated. */
function flagsmithBucket(once: string): number {
  for (let text = once; ; text += `,${once}`) {
    let bucket = 0;
    for (const word of md5(utf8(text))) {
      for (let shift = 0; shift < 32; shift += 8) bucket = (bucket * 256 + ((word >>> shift) & 0xff)) % 9999;
    }
    if (bucket !== 9998) return bucket;
  }
}
