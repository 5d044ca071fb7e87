// Tests reading a range of offsets from a fake cluster: compaction, damage, and the sizes of the fetches.
import assert from 'node:assert/strict'
import { type Test, test } from 'tap'
import { hasRecords, readSpans } from '../../../clients/operations/requests/reader.ts'
import type { Remote } from '../../../clients/operations/requests/remote.ts'
import type { fetch } from '../../../protocol/messages/fetch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import type { RequestOf } from '../../../protocol/schema.ts'
import { shows } from '../../harness/shows.ts'

test('the reader finishes even if compaction has removed the last offsets of the requested range', async t => {
  const records = buildBatch({ baseOffset: 9, records: [{ timestamp: 0, key: null, value: null }] })
  const partitions = [{ partitionIndex: 0, leaderId: 1, errorCode: 0, records }]
  let fetches = 0
  const remote = {
    persist: (operation: () => unknown) => operation(),
    metadata: () => ({ topics: [{ name: 'orders', errorCode: 0, partitions }] }),
    to: () => {
      assert.equal(++fetches, 1, 'the span is fetched once')
      return { errorCode: 0, responses: [{ topic: 'orders', partitions }] }
    }
  } as unknown as Remote
  shows(t, await readSpans(remote, [{ topic: 'orders', partition: 0, from: 3, to: 4 }]).next(), { done: true })
})

for (const [what, damage, message] of [
  ['a wrong checksum', {}, /orders, partition 0: broker 1 has sent a corrupt batch for offset 1\..* at offset 2$/],
  [
    'damage that the broker reports',
    { errorCode: 56, records: null, damageStartOffset: 1, damageEndOffset: 2 },
    /offsets 1 to 1 are corrupt on broker 1.*give\.up\.damaged=orders:0@1-1\/q1Sh-9_I$/
  ]
] as const) {
  test(`the reader yields the records before ${what}, and then names the offsets`, async t => {
    const batches = [0, 1].map(baseOffset =>
      buildBatch({ baseOffset, records: [{ timestamp: 0, key: null, value: Buffer.from('pay 100') }] })
    )
    batches[1]!.write('9', batches[1]!.indexOf('100'))
    const partition = { partitionIndex: 0, leaderId: 1, errorCode: 0 }
    const answers = [
      { ...partition, records: Buffer.concat(batches) },
      { ...partition, records: batches[1], ...damage }
    ]
    const remote = {
      persist: (operation: () => unknown) => operation(),
      metadata: () => ({
        topics: [{ name: 'orders', topicId: 'q1Sh-9_ISia_zwGINzRvyQ', errorCode: 0, partitions: [partition] }]
      }),
      to: () => ({ errorCode: 0, responses: [{ topic: 'orders', partitions: [answers.shift()] }] })
    } as unknown as Remote
    const reading = readSpans(remote, [{ topic: 'orders', partition: 0, from: 0, to: 2 }])
    shows(t, (await reading.next()).value, { nextOffset: 1 })
    await t.rejects(reading.next(), message)
  })
}

const MIB = 2 ** 20
/** Four of these fit into 1 MiB. */
const VALUE = Buffer.alloc(MIB / 4 - 100)
const BACKLOG = { topic: 'orders', partition: 0, from: 0, to: 160 }

/** A leader with an endless partition, 100 ms away. `limits` gets the MiB that each fetch asks for. */
function distantLeader(t: Test, bytesPerMs: number): { remote: Remote; limits: number[] } {
  const limits: number[] = []
  const partition = { partitionIndex: 0, leaderId: 1, errorCode: 0, highWatermark: 1e9 }
  let nowMs = 0
  t.capture(performance, 'now', () => nowMs)
  const remote = {
    persist: (operation: () => unknown) => operation(),
    metadata: () => ({ topics: [{ name: 'orders', errorCode: 0, partitions: [partition] }] }),
    to: (_leader: number, _api: unknown, request: RequestOf<typeof fetch>) => {
      const { fetchOffset, partitionMaxBytes } = request.topics[0]!.partitions[0]!
      const batches = Array.from({ length: Math.floor(partitionMaxBytes / (VALUE.length + 90)) }, (_, index) =>
        buildBatch({ baseOffset: fetchOffset + index, records: [{ timestamp: 0, key: null, value: VALUE }] })
      )
      const records = Buffer.concat(batches)
      limits.push(Math.round(partitionMaxBytes / MIB))
      nowMs += 100 + records.length / bytesPerMs
      return { errorCode: 0, responses: [{ topic: 'orders', partitions: [{ ...partition, records }] }] }
    }
  } as unknown as Remote
  return { remote, limits }
}

for (const [link, bytesPerMs, expected] of [
  ['a fast link up to its whole budget', Number.POSITIVE_INFINITY, [1, 1, 10, 16, 16]],
  ['a link of 0.5 MB/s no more than 1 MiB', 500, Array(40).fill(1)]
] as const) {
  test(`a reader that is behind fetches over ${link}`, async t => {
    const { remote, limits } = distantLeader(t, bytesPerMs)
    const parts: { offsets: number[]; nextOffset: number }[] = []
    for await (const { records, nextOffset } of readSpans(remote, [BACKLOG]))
      parts.push({ offsets: records.map(each => each.offset), nextOffset })
    t.strictSame(limits, expected)
    t.strictSame(
      parts.flatMap(each => each.offsets),
      [...Array(BACKLOG.to).keys()]
    )
    const isWrong = ({ offsets, nextOffset }: (typeof parts)[number]) =>
      offsets.length > 4 || Math.min(nextOffset, BACKLOG.to) !== offsets.at(-1)! + 1
    t.strictSame(parts.filter(isWrong), [], 'the caller gets 1 MiB at a time, with the offset after it')
  })
}

test('a reader fetches little beyond its range, or beyond the first records if only those are taken', async t => {
  const { remote, limits } = distantLeader(t, Number.POSITIVE_INFINITY)
  await hasRecords(remote, BACKLOG)
  t.strictSame(limits.splice(0), [1, 1])
  let count = 0
  for await (const { records } of readSpans(remote, [{ ...BACKLOG, to: 16 }])) count += records.length
  t.strictSame([count, limits], [16, [1, 1, 3]])
})
