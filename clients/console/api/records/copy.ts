// The copy of a record. It is made from the stored bytes, because the page knows only a shortened text of them.
import { MoldauError } from '../../../../protocol/failure.ts'
import type { LogRecord } from '../../../../protocol/records/records.ts'
import { ID_HEADERS } from '../../../../protocol/schema-formats/base/wire.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import type { OutgoingRecord } from '../../../operations/requests/writer.ts'
import { SIDES } from '../../../operations/schemas/decoder.ts'
import type { CopyChanges } from '../../contract/contract.ts'

const bytesOf = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text))

export function copyOf(
  original: LogRecord,
  { topic, partition }: TopicPartition,
  changes: CopyChanges
): OutgoingRecord {
  const { key, value, addHeaders = [] } = changes
  if ((changes.originalMs ?? original.timestamp) !== original.timestamp)
    throw new MoldauError('ERR_CONFLICT', `offset ${original.offset} has another record meanwhile; open it again`)
  for (const side of SIDES) {
    if (changes[`${side}Schema`] !== undefined && changes[side] === undefined) {
      throw new MoldauError('ERR_USAGE', `${side}Schema needs a new ${side} as JSON`)
    }
  }
  return {
    topic,
    // The producer of the original may have another partitioner than the console.
    partition: changes.partition ?? (key === undefined ? partition : null),
    key: key === undefined ? original.key : bytesOf(key),
    value: value === undefined ? original.value : bytesOf(value),
    headers: [
      ...keptHeaders(original, changes),
      ...addHeaders.map(each => ({ key: each.key, value: bytesOf(each.value) }))
    ]
  }
}

function keptHeaders({ headers }: LogRecord, changes: CopyChanges): LogRecord['headers'] {
  const dropped = new Set(changes.dropHeaders)
  const missing = changes.dropHeaders?.find(each => each >= headers.length)
  if (missing !== undefined) throw new MoldauError('ERR_USAGE', `the record has no header at position ${missing}`)
  // These name the schema of bytes that are replaced.
  const outdated: readonly string[] = SIDES.filter(side => changes[side] !== undefined).map(side => ID_HEADERS[side])
  const kept = headers.filter((each, index) => !dropped.has(index) && !outdated.includes(each.key))
  const garbled = kept.find(each => each.key.includes('\uFFFD'))
  if (garbled !== undefined) {
    throw new MoldauError(
      'ERR_USAGE',
      `the header name '${garbled.key}' seems not to be UTF-8, and cannot be copied exactly; leave this header out`
    )
  }
  return kept
}
