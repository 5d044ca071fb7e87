// CRC-32C (Castagnoli), the checksum of record batches and producer snapshots. Uses a native package if installed (4-8
// GB/s), otherwise a JavaScript implementation at a tenth of the speed.
import { optional } from './native.ts'

type Checksum = (bytes: Uint8Array, previous?: number) => number

const POLYNOMIAL = 0x82f63b78
let tables: Uint32Array | undefined

/** Eight tables, to process eight bytes per step ("slicing by 8"). */
function makeTables(): Uint32Array {
  const made = new Uint32Array(8 * 256)
  for (let n = 0; n < 256; n++) {
    let crc = n
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1
    made[n] = crc >>> 0
  }
  for (let n = 256; n < made.length; n++) {
    const shorter = made[n - 256]!
    made[n] = (shorter >>> 8) ^ made[shorter & 255]!
  }
  return made
}

/** The JavaScript implementation. */
export function crc32cInJavaScript(bytes: Uint8Array, previous = 0): number {
  tables ??= makeTables()
  const table = tables
  const at = (row: number, byte: number): number => table[row * 256 + byte]!
  let crc = ~previous
  let i = 0
  for (const wholeEnd = bytes.length - 7; i < wholeEnd; i += 8) {
    const low = crc ^ (bytes[i]! | (bytes[i + 1]! << 8) | (bytes[i + 2]! << 16) | (bytes[i + 3]! << 24))
    crc =
      at(7, low & 255) ^
      at(6, (low >>> 8) & 255) ^
      at(5, (low >>> 16) & 255) ^
      at(4, low >>> 24) ^
      at(3, bytes[i + 4]!) ^
      at(2, bytes[i + 5]!) ^
      at(1, bytes[i + 6]!) ^
      at(0, bytes[i + 7]!)
  }
  for (; i < bytes.length; i++) crc = at(0, (crc ^ bytes[i]!) & 255) ^ (crc >>> 8)
  return ~crc >>> 0
}

/** Checksum of `bytes`. `previous` is the checksum of the bytes before them, so that data can be processed in
 *  pieces. */
export const crc32c: Checksum = optional<{ crc32c: Checksum }>('@node-rs/crc32')()?.crc32c ?? crc32cInJavaScript
