// Batches are checked by a fast parser, and by a complete parser if the fast parser returns null. The results of both
// must agree. The test data is: batches of Kafka's client, a small batch with each of its bits flipped, and encodings
// that the fast parser does not support.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { BATCH_HEADER_BYTES, recordCount, setCrc } from '../../../protocol/records/batch.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { isBadBatch, RecordCursor } from '../../../protocol/records/records.ts'
import { type RecordsSummary, summarizeRecords } from '../../../protocol/records/summary.ts'
import { shows } from '../../harness/shows.ts'

/** The result of the complete parser; null if it finds an error. */
function expectedOf(batch: Buffer): RecordsSummary | null {
  const deltas: number[] = []
  let isNumbered = true
  let hasNullKey = false
  let longestRecordBytes = 0
  try {
    const cursor = new RecordCursor(batch, 0)
    for (let index = 0; cursor.next(); index++) {
      deltas.push(cursor.timestampDelta)
      isNumbered &&= cursor.offsetDelta === index
      hasNullKey ||= cursor.keyLength < 0
      longestRecordBytes = Math.max(longestRecordBytes, cursor.sizeInBytes)
    }
  } catch (error) {
    if (isBadBatch(error)) return null
    throw error
  }
  const smallestTimestampDelta = Math.min(...deltas)
  const largestTimestampDelta = Math.max(...deltas)
  return { smallestTimestampDelta, largestTimestampDelta, isNumbered, hasNullKey, longestRecordBytes }
}

const quickly = (batch: Buffer): RecordsSummary | null =>
  summarizeRecords(new RecordCursor(batch, 0).payload, 0, recordCount(batch, 0))

test('the fast and the complete batch parser agree on batches written by the Java client', async t => {
  let count = 0
  for (const line of readFileSync('test/golden/records.jsonl', 'utf8').split('\n').filter(Boolean)) {
    const { name, hex, batches } = JSON.parse(line)
    if (batches.length !== 1 || batches[0].magic !== 2 || batches[0].count === 0) continue
    const batch = Buffer.from(hex, 'hex')
    if (name === 'timestamps') {
      t.equal(quickly(batch), null, 'large time differences are left to the complete parser')
      continue
    }
    t.strictSame(quickly(batch), expectedOf(batch), name)
    count++
  }
  t.ok(count > 20)
})

test('if any one bit of a batch is flipped, the fast parser returns null or agrees with the full parser', async t => {
  const value = Buffer.alloc(200, 7)
  const headers = [
    { key: 'trace', value: Buffer.from('1') },
    { key: '', value: null }
  ]
  const sound = buildBatch({
    records: [
      { timestamp: 1000, key: Buffer.from('k'), value, headers },
      { timestamp: 900, key: null, value: null },
      { timestamp: 90_000, key: Buffer.alloc(0), value: Buffer.from('v') }
    ]
  })
  t.strictSame(quickly(sound), expectedOf(sound))
  const wrong: string[] = []
  let sameCount = 0
  for (let at = BATCH_HEADER_BYTES; at < sound.length; at++) {
    for (let bit = 0; bit < 8; bit++) {
      const changed = Buffer.from(sound)
      changed[at] = changed[at]! ^ (1 << bit)
      setCrc(changed, 0)
      const found = quickly(changed)
      if (found === null) continue
      sameCount++
      if (JSON.stringify(found) !== JSON.stringify(expectedOf(changed))) wrong.push(`byte ${at}, bit ${bit}`)
    }
  }
  t.strictSame(wrong, [])
  t.ok(sameCount > 1000)
})

test('the fast batch parser returns null for record encodings that it does not support', async t => {
  const apart = (ms: number): Buffer =>
    buildBatch({ records: [0, ms].map(timestamp => ({ timestamp, key: null, value: null })) })
  t.equal(quickly(apart(30 * 86_400_000)), null, 'a month between two records')
  t.equal(quickly(apart(2 ** 52)), null)
  shows(t, quickly(apart(86_400_000)), { largestTimestampDelta: 86_400_000 }, 'a day between two records')
  t.equal(summarizeRecords(Buffer.alloc(0), 0, 0), null, 'no records')
})
