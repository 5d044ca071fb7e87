// Input of `moldau produce` that is read several times, so that all of it can be checked before any of it is written.
import { TextDecoder } from 'node:util'
import { invalid, type TypedRecord } from './json-line.ts'
import type { RepeatableInput } from './repeatable-input.ts'
import { withoutByteOrderMark } from './text-input.ts'

const NOT_UTF8 = 'the input is not UTF-8 text; save it as UTF-8'

export interface Document {
  /** What the numbers of the entries count. */
  readonly unit: 'row' | 'item'
  /** The guesses about the form of the input, one line each. */
  readonly notes?: readonly string[]
  /** Each call starts again. Throws ERR_INVALID_RECORD with the place of a syntax error. */
  entries(): AsyncIterable<Entry>
}

export interface Entry {
  readonly number: number
  /** Throws ERR_INVALID_RECORD without the place. */
  parse(): TypedRecord
}

/** Each call starts again. */
export type Text = () => AsyncIterable<string>

/** Reads the input once, so that a wrong encoding is reported before the errors that follow from it. */
export async function textIn(input: RepeatableInput, signal: AbortSignal): Promise<Text> {
  async function* text(): AsyncGenerator<string> {
    const decoder = new TextDecoder('utf-8', { fatal: true })
    for await (const chunk of withoutByteOrderMark(input.chunks())) {
      signal.throwIfAborted()
      yield decoded(decoder, chunk)
    }
    decoded(decoder)
  }
  for await (const chunk of text()) {
    // Zeros are valid UTF-8, but mean UTF-16 without a byte order mark.
    if (chunk.includes('\0')) throw invalid(NOT_UTF8)
  }
  return text
}

/** A call without a chunk ends the input. */
function decoded(decoder: TextDecoder, chunk?: Buffer): string {
  try {
    return decoder.decode(chunk, { stream: chunk !== undefined })
  } catch {
    throw invalid(NOT_UTF8)
  }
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
