// The checksum of an offset checkpoint file. Kafka's format has no field for one, so it is the last entry, for a topic
// that cannot exist: `moldau:GENERATION:CRC 0 00`. It is therefore written atomically with the offsets. Kafka and older
// releases ignore the entry, and drop it when they write the file, so their changes do not look like damage. Where an
// older release copies unknown entries, it spells the offset with one zero.
import { crc32 } from 'node:zlib'
import { MoldauError } from '../../../protocol/failure.ts'
import { linesOf } from '../../files/text-lines.ts'
import { CHECKSUM_PREFIX, lineOf, type OffsetEntry, parseOffsets } from './checkpoints.ts'

const CHECKSUM_LINE = new RegExp(`^${CHECKSUM_PREFIX}(\\d+):\\S+ 0 00$`)

export interface CheckedOffsets {
  readonly entries: readonly OffsetEntry[]
  /** Rises with each write of the file. Null if the file has no checksum, because another program has written it. */
  readonly generation: number | null
}

export function formatCheckedOffsets(entries: readonly OffsetEntry[], generation: number): string {
  const text = `0\n${entries.length + 1}\n${entries.map(lineOf).join('')}`
  return `${text}${checksumLine(text, generation)}\n`
}

/** Returns null for a file without content, as Kafka creates it. Throws ERR_STORAGE if the file is damaged. */
export function parseCheckedOffsets(text: string, file: string): CheckedOffsets | null {
  const lines = linesOf(text)
  if (lines.length < 2) return null
  const entries = parseOffsets(text, file)
  const match = CHECKSUM_LINE.exec(lines.pop()!)
  if (match === null) return { entries, generation: null }
  const generation = Number(match[1])
  if (match[0] !== checksumLine(`${lines.join('\n')}\n`, generation))
    throw new MoldauError('ERR_STORAGE', `${file}: the entries do not match the checksum in the last line`)
  return { entries, generation }
}

function checksumLine(text: string, generation: number): string {
  return `${CHECKSUM_PREFIX}${generation}:${crc32(text, crc32(String(generation))).toString(16)} 0 00`
}
