// Input of `moldau produce` that is held in memory, so that all of it can be checked before any of it is written.
import { isUtf8 } from 'node:buffer'
import { MoldauError } from '../../protocol/failure.ts'
import { invalid, type TypedRecord } from './json-line.ts'

export interface Document {
  /** What the numbers of the entries count. */
  readonly unit: 'row' | 'item'
  /** Each call starts again. Throws ERR_INVALID_RECORD with the place of a syntax error. */
  entries(): Iterable<Entry> | AsyncIterable<Entry>
}

export interface Entry {
  readonly number: number
  /** Throws ERR_INVALID_RECORD without the place. */
  parse(): TypedRecord
}

const DOCUMENT_MIB_MAX = 256

export async function wholeText(chunks: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = []
  let size = 0
  for await (const chunk of chunks) {
    parts.push(chunk)
    size += chunk.length
    if (size > DOCUMENT_MIB_MAX * 2 ** 20)
      throw new MoldauError('ERR_TOO_LARGE', `the input exceeds ${DOCUMENT_MIB_MAX} MiB; split it, or pipe JSON lines`)
  }
  const bytes = Buffer.concat(parts)
  // Zeros are valid UTF-8, but mean UTF-16 without a byte order mark.
  if (!isUtf8(bytes) || bytes.includes(0)) throw invalid('the input is not UTF-8 text; save it as UTF-8')
  return bytes.toString()
}

export function plainRecord(key: string | null, value: string): TypedRecord {
  return {
    topic: null,
    partition: null,
    timestamp: null,
    key: key === null ? null : Buffer.from(key),
    value: Buffer.from(value),
    headers: []
  }
}
