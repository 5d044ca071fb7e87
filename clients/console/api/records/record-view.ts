// Records as the page shows them. Large values are truncated, so that a list of records stays small.

import { isUtf8 } from 'node:buffer'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { decoded, type Form, type Forms, inForms } from '../../../operations/records/forms.ts'
import type { Decoding, Decodings } from '../../../operations/schemas/decoder.ts'
import type { FieldColumn } from '../../contract/columns.ts'
import type { Bytes, RecordView } from '../../contract/contract.ts'
import { cellsOf } from './cells.ts'

/** The record list truncates each key, value and header to this many bytes. */
export const LISTED_BYTES = 4096
/** The view of a single record truncates to this many bytes. */
export const SHOWN_BYTES = 1024 * 1024
const HEADERS_MAX = 100
const CELL_BYTES = 512

export function recordView(
  partition: number,
  record: LogRecord,
  bytesMax: number,
  forms: Forms,
  decodings: Decodings,
  columns: readonly FieldColumn[] = []
): RecordView {
  const { offset, timestamp, key, value, headers } = record
  const cells = columns.length === 0 ? null : cellsOf(inForms(record, forms), decodings, columns)
  return {
    partition,
    offset,
    timestamp,
    key: inForm(key, bytesMax, forms.keyAs, decodings('key')),
    value: inForm(value, bytesMax, forms.valueAs, decodings('value')),
    headers: headers.slice(0, HEADERS_MAX).map(each => ({ key: each.key, value: bytesView(each.value, bytesMax) })),
    ...(headers.length > HEADERS_MAX && { moreHeaders: headers.length - HEADERS_MAX }),
    ...(cells && { cells: cells.map(each => each && textView(each, CELL_BYTES).text) })
  }
}

function inForm(
  bytes: Buffer | null,
  bytesMax: number,
  form: Form | undefined,
  decoding: Decoding | null
): Bytes | null {
  const view = bytesView(bytes, bytesMax)
  const found = decoded(bytes, form)
  if (view === null) return null
  if (decoding !== null) {
    const { json, schema, problem } = decoding
    const result = json === undefined ? { schemaProblem: problem } : { decoded: textView(json, bytesMax) }
    const message = decoding.json === undefined ? undefined : decoding.message?.()
    return { ...view, ...result, ...(schema && { schema }), ...(message && { message }) }
  }
  if (found === null) return view
  return 'misfit' in found ? { ...view, misfit: found.misfit } : { ...view, decoded: textView(found.text, bytesMax) }
}

function textView(whole: string, bytesMax: number): { size: number; text: string } {
  const bytes = Buffer.from(whole)
  return { size: bytes.length, text: bytes.toString('utf8', 0, endOfText(bytes, bytesMax)) }
}

/** Binary data is truncated to a quarter of the limit, because a hex dump needs more space than text. */
export function bytesView(bytes: Buffer | null, bytesMax: number): Bytes | null {
  if (bytes === null) return null
  const size = bytes.length
  const shown = bytes.subarray(0, endOfText(bytes, bytesMax))
  if (isUtf8(shown)) return { size, text: shown.toString() }
  return { size, base64: bytes.subarray(0, bytesMax / 4).toString('base64') }
}

/** Returns the position at which to truncate the text so that no UTF-8 character is split. */
function endOfText(bytes: Buffer, bytesMax: number): number {
  if (bytes.length <= bytesMax) return bytes.length
  let end = bytesMax
  while (end > bytesMax - 4 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end--
  return end
}
