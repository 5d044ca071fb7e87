// Keeps a line below 16 KiB, at which container runtimes split lines. All sizes are bytes of JSON.

const TEXT_BYTES = 512
const DETAILS_BYTES = 10_000

const bytesOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value))

/** A text that was cut ends with `...`. */
export function shortened(text: string): string {
  let kept = text.slice(0, TEXT_BYTES)
  while (bytesOf(kept) > TEXT_BYTES) kept = kept.slice(0, Math.floor(kept.length * 0.9))
  return kept === text ? text : `${kept}...`
}

/** Shortens all texts, and leaves out the last entries if there are too many. */
export function bounded(given: object): { details: unknown; truncated?: true } {
  let bytesLeft = DETAILS_BYTES
  let isTruncated = false
  const copy = (value: unknown): unknown => {
    if (value === null || typeof value !== 'object') {
      const kept = typeof value === 'string' ? shortened(value) : value
      isTruncated ||= !Object.is(kept, value)
      bytesLeft -= bytesOf(kept) + ','.length
      return kept
    }
    bytesLeft -= '{},'.length
    const isList = Array.isArray(value)
    const entries: [unknown, unknown][] = []
    for (const [key, inner] of Object.entries(value)) {
      if (inner === undefined) continue
      if (bytesLeft <= 0) {
        isTruncated = true
        break
      }
      entries.push([isList ? key : copy(key), copy(inner)])
    }
    return isList ? entries.map(([, inner]) => inner) : Object.fromEntries(entries)
  }
  const details = copy(given)
  return isTruncated ? { details, truncated: true } : { details }
}
