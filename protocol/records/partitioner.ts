// Chooses partitions as Kafka's Java producer does, so that records with the same key go to the same partition,
// whichever program writes them.

/** murmur2 with Kafka's seed (org.apache.kafka.common.utils.Utils). */
export function murmur2(data: Uint8Array, length = data.length): number {
  const m = 0x5bd1e995
  let hash = 0x9747b28c ^ length
  const byte = (index: number): number => data[index]!
  const whole = length & ~3
  for (let i = 0; i < whole; i += 4) {
    let word = byte(i) | (byte(i + 1) << 8) | (byte(i + 2) << 16) | (byte(i + 3) << 24)
    word = Math.imul(word, m)
    word ^= word >>> 24
    hash = Math.imul(hash, m) ^ Math.imul(word, m)
  }
  if (length - whole === 3) hash ^= byte(whole + 2) << 16
  if (length - whole >= 2) hash ^= byte(whole + 1) << 8
  if (length - whole >= 1) hash = Math.imul(hash ^ byte(whole), m)
  hash = Math.imul(hash ^ (hash >>> 13), m)
  return hash ^ (hash >>> 15)
}

const asciiKey = new Uint8Array(128)

/** Most keys are short ASCII strings, for which allocating a buffer would cost more than the hash. */
function hashOfText(text: string): number {
  for (let i = 0; i < text.length; i++) {
    const char = text.charCodeAt(i)
    if (char > 127 || i === asciiKey.length) return murmur2(Buffer.from(text))
    asciiKey[i] = char
  }
  return murmur2(asciiKey, text.length)
}

export function partitionOfKey(key: Uint8Array | string, partitions: number): number {
  if (partitions === 1) return 0
  return ((typeof key === 'string' ? hashOfText(key) : murmur2(key)) & 0x7fffffff) % partitions
}
