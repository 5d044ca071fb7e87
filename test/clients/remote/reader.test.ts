// Tests reading a range of offsets from a compacted partition, with a fake cluster.
import assert from 'node:assert/strict'
import { test } from 'tap'
import { readSpans } from '../../../clients/remote/reader.ts'
import type { Remote } from '../../../clients/remote/remote.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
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
