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
