// Shows binary keys and values as text: as a number, a UUID, UTF-16 or MessagePack. Filters see this text too.
import { encodingOf } from '../../../broker/config/sources/file-text.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'
import { messagePackText } from './message-pack.ts'

export const FORMS = ['text', 'int64', 'uuid', 'utf16', 'utf16le', 'utf16be', 'msgpack'] as const

export type Form = (typeof FORMS)[number]

export interface Forms {
  readonly keyAs?: Form | undefined
  readonly valueAs?: Form | undefined
}

/** `misfit` says why the bytes do not have the form. */
export type Decoded = { readonly text: string } | { readonly misfit: string }

const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i

/** A key or value for which no form was chosen is decoded with its schema, if it names one. */
export function sidesWithoutForm({ keyAs, valueAs }: Forms): readonly ('key' | 'value')[] {
  return [...(keyAs ? [] : ['key' as const]), ...(valueAs ? [] : ['value' as const])]
}

/** Null if there is nothing to decode. */
export function decoded(bytes: Buffer | null, form: Form = 'text'): Decoded | null {
  if (bytes === null || form === 'text') return null
  const size = `${bytes.length} ${bytes.length === 1 ? 'byte' : 'bytes'}`
  if (form === 'int64') {
    return bytes.length === 8 ? { text: String(bytes.readBigInt64BE()) } : { misfit: `not int64: ${size} instead of 8` }
  }
  if (form === 'uuid') {
    if (bytes.length === 16) return { text: bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-') }
    // Kafka's UUIDSerializer writes the text.
    const text = bytes.length === 36 ? bytes.toString('latin1') : ''
    return UUID.test(text) ? { text: text.toLowerCase() } : { misfit: `not a UUID: ${size} instead of 16` }
  }
  if (form === 'msgpack') return messagePackText(bytes)
  if (bytes.length % 2 === 1) return { misfit: `not UTF-16: ${size}, an odd number` }
  const encoding = form === 'utf16' ? encodingOf(bytes) : form === 'utf16le' ? 'utf-16le' : 'utf-16be'
  if (encoding === 'utf-8' && bytes.length > 0)
    return { misfit: 'not UTF-16 with a byte order mark; choose utf16le or utf16be' }
  try {
    return { text: new TextDecoder(encoding, { fatal: true }).decode(bytes) }
  } catch {
    return { misfit: 'not UTF-16: half of a surrogate pair' }
  }
}

/** The record with its key and value as text. `onMisfit` returns what stands for bytes that do not fit; by default they stay. */
export function inForms(
  record: LogRecord,
  { keyAs = 'text', valueAs = 'text' }: Forms,
  onMisfit = (bytes: Buffer, _why: string, _part: 'key' | 'value'): Buffer => bytes
): LogRecord {
  if (keyAs === 'text' && valueAs === 'text') return record
  const shown = (part: 'key' | 'value', form: Form): Buffer | null => {
    const found = decoded(record[part], form)
    if (found === null) return record[part]
    return 'text' in found ? Buffer.from(found.text) : onMisfit(record[part]!, found.misfit, part)
  }
  const { offset, timestamp, headers } = record
  return { offset, timestamp, headers, key: shown('key', keyAs), value: shown('value', valueAs) }
}
