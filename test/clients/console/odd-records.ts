// Records that do not survive a way through text fields, and a topic to hold them.

import { boundsOf } from '../../../clients/operations/requests/places.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { createEach } from '../../../clients/operations/topics.ts'
import type { LogRecord } from '../../../protocol/records/records.ts'

type Content = Pick<LogRecord, 'key' | 'value' | 'headers'>
type Part = string | Buffer | null

export const hex = (digits: string): Buffer => Buffer.from(digits, 'hex')
const bytesOf = (part: Part): Buffer | null => (typeof part === 'string' ? Buffer.from(part) : part)

export function content(key: Part, value: Part, ...headers: (readonly [string, Part])[]): Content {
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: headers.map(([name, each]) => ({ key: name, value: bytesOf(each) }))
  }
}

export const ODD_RECORDS: readonly Content[] = [
  content(hex('00000000000003e9'), '{"total":12}', ['trace', hex('c0ffee00')], ['source', 'web']),
  content('deleted', null),
  content('', '', ['none', null], ['empty', ''], [' a=b ', 'two\nlines'], ['empty', 'again']),
  content(null, hex('fffe00')),
  content('two\r\nlines', 'one\r\ntwo\r'),
  content('abc\u202Edef', '\uFEFFtext'),
  content(Buffer.alloc(5000, 0xfe), 'long '.repeat(2000), ['long', 'x'.repeat(5000)]),
  content('many', 'headers', ...Array.from({ length: 101 }, (_, index) => [`h${index}`, 'x'] as const))
]

/** Creates a topic of three partitions. A record goes to partition 1 unless it names another. */
export async function topicWith(
  remote: Remote,
  topic: string,
  records: readonly (Content & { partition?: number })[]
): Promise<void> {
  await createEach(remote, [{ name: topic, partitions: 3 }])
  const writer = await RecordWriter.open(remote)
  for (const each of records) await writer.write({ topic, partition: 1, ...each })
  await writer.flush()
}

/** In hex, which is quicker to compare and easier to read in a failure. */
export function printed({
  key,
  value,
  headers
}: Omit<Content, 'headers'> & { headers: Readonly<Content['headers']> }): string {
  const parts = [key, value, ...headers.flatMap(each => [Buffer.from(each.key), each.value])]
  return JSON.stringify(parts.map(each => each?.toString('hex')))
}

export async function storedIn(remote: Remote, topic: string, from: number, partition = 1): Promise<string[]> {
  const [bounds] = await boundsOf(remote, [{ topic, partition }])
  const found: string[] = []
  for await (const { records } of readSpans(remote, [{ topic, partition, from, to: bounds!.end }])) {
    found.push(...records.map(printed))
  }
  return found
}
