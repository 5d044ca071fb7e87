// Converts MessagePack to JSON text. The bytes come from any producer, and msgpackr has no limits: it allocates what a
// length announces, and its extensions can build cycles. So the bytes are checked first.
import { isUtf8 } from 'node:buffer'
import { Unpackr } from 'msgpackr/unpack'

const BYTES_MAX = 4 * 1024 * 1024
const ITEMS_MAX = 200_000
const DEPTH_MAX = 100
/** The timestamp of the specification, and msgpackr's `undefined`, with their sizes. */
const EXTENSIONS: Readonly<Record<number, readonly number[]>> = { 255: [4, 8, 12], 0: [1] }

type Kind = 'plain' | 'text' | 'extension' | 'array' | 'map'
/** The length is either fixed, or in so many bytes after the first. */
type Head = readonly [kind: Kind, lengthBytes: number, length: number]

const counted = (kind: Kind, ...sizes: number[]): Head[] => sizes.map(size => [kind, size, 0])
const fixed = (kind: Kind, ...sizes: number[]): Head[] => sizes.map(size => [kind, 0, size])
/** For the first bytes 0xc4 to 0xdf. */
const HEADS: readonly Head[] = [
  ...counted('plain', 1, 2, 4),
  ...counted('extension', 1, 2, 4),
  ...fixed('plain', 4, 8, 1, 2, 4, 8, 1, 2, 4, 8),
  ...fixed('extension', 1, 2, 4, 8, 16),
  ...counted('text', 1, 2, 4),
  ...counted('array', 2, 4),
  ...counted('map', 2, 4)
]
const ENDS_EARLY = 'not MessagePack: it ends inside a value'

let unpacker: Unpackr | undefined

export function messagePackText(bytes: Buffer): { readonly text: string } | { readonly misfit: string } {
  const misfit = bytes.length > BYTES_MAX ? 'too large to show as MessagePack: more than 4 MiB' : misfitOf(bytes)
  if (misfit !== null) return { misfit }
  unpacker ??= new Unpackr({ useRecords: false, mapsAsObjects: false, int64AsType: 'bigint' })
  return { text: jsonOf(unpacker.unpack(bytes)) }
}

function headOf(first: number): Head {
  if (first >= 0xc4 && first <= 0xdf) return HEADS[first - 0xc4]!
  if (first < 0x80 || first >= 0xc0) return ['plain', 0, 0]
  return first < 0x90 ? ['map', 0, first & 15] : first < 0xa0 ? ['array', 0, first & 15] : ['text', 0, first & 31]
}

/** Null if the bytes are exactly one value within the limits. */
function misfitOf(bytes: Buffer): string | null {
  /** How many items each open array or map still lacks. */
  const open = [1]
  let at = 0
  for (let items = 1; open.length > 0; items++) {
    if (items > ITEMS_MAX) return 'too large to show as MessagePack: more than 200,000 items'
    if (open.length > DEPTH_MAX) return `too deep to show as MessagePack: more than ${DEPTH_MAX} levels`
    const first = bytes[at++]
    if (first === undefined) return ENDS_EARLY
    if (first === 0xc1) return 'not MessagePack: it has the unused type 0xc1'
    const [kind, lengthBytes, fixedLength] = headOf(first)
    if (at + lengthBytes > bytes.length) return ENDS_EARLY
    const length = lengthBytes === 0 ? fixedLength : bytes.readUIntBE(at, lengthBytes)
    at += lengthBytes + (kind === 'extension' ? 1 : 0)
    if (at + length > bytes.length) return ENDS_EARLY
    if (kind === 'extension' && !EXTENSIONS[bytes[at - 1]!]?.includes(length)) {
      return `not plain MessagePack: it has an extension of type ${bytes.readInt8(at - 1)}`
    }
    if (kind === 'text' && !isUtf8(bytes.subarray(at, at + length))) return 'not MessagePack: a string is not UTF-8'
    open[open.length - 1]!--
    if (kind === 'array' || kind === 'map') open.push(kind === 'map' ? 2 * length : length)
    else at += length
    while (open.at(-1) === 0) open.pop()
  }
  return at === bytes.length ? null : `not MessagePack: its first value ends after ${at} of ${bytes.length} bytes`
}

/** Unlike JSON.stringify, this keeps all digits of 64-bit numbers, and keys that are not strings. */
function jsonOf(value: unknown): string {
  if (typeof value === 'bigint') return String(value)
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`
  if (value instanceof Uint8Array) return JSON.stringify({ base64: Buffer.from(value).toString('base64') })
  if (Array.isArray(value)) return `[${value.map(jsonOf).join(',')}]`
  if (!(value instanceof Map)) return JSON.stringify(value ?? null)
  // Quotes are left out of a key that is itself a map or an array: each level would double their escapes.
  const nameOf = (key: unknown): string => (typeof key === 'string' ? key : jsonOf(key).replace(/["\\]/g, ''))
  return `{${[...value].map(([key, each]) => `${JSON.stringify(nameOf(key))}:${jsonOf(each)}`).join(',')}}`
}
