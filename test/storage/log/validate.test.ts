// Compares the checks of produced batches with the responses of Kafka 4.3.1 to the same bytes (corrupt.jsonl). Also
// tests the additional rules of moldau.
import { readFileSync } from 'node:fs'
import { test } from 'tap'
import { errorName } from '../../../protocol/errors.ts'
import * as batch from '../../../protocol/records/batch.ts'
import { type BatchDraft, buildBatch } from '../../../protocol/records/builder.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { type Refusal, usesZstd, type ValidBatch, validateClientBatch } from '../../../storage/log/write/validate.ts'
import { shows } from '../../harness/shows.ts'
import { sampleConfig } from '../sample-config.ts'

interface Corrupt {
  name: string
  hex: string
  produce: string
  produceCompacted?: string
  iterate: string[]
}

const NOW = 1700000000100
const vectors = readFileSync('test/golden/corrupt.jsonl', 'utf8')
  .split('\n')
  .filter(Boolean)
  .map(line => JSON.parse(line) as Corrupt)
const answer = (result: ValidBatch | Refusal): string =>
  result.kind === 'valid' ? 'NONE' : errorName(result.errorCode)

/** Test data in which only the compressed records are invalid. */
const COMPRESSED = /^(gzip|snappy|lz4|zstd)-/
const BETTER = ['CORRUPT_MESSAGE', 'INVALID_RECORD']

function draft(changes: Partial<BatchDraft> = {}): Buffer {
  return buildBatch({
    records: [
      { timestamp: NOW - 5, key: Buffer.from('k'), value: Buffer.from('v') },
      { timestamp: NOW, key: Buffer.from('l'), value: null, headers: [{ key: 'h', value: null }] }
    ],
    ...changes
  })
}

test("every damaged batch is refused with Kafka's error, or with a more exact error", async t => {
  for (const { name, hex, produce } of vectors) {
    const ours = answer(validateClientBatch(Buffer.from(hex, 'hex'), sampleConfig(), NOW))
    if (produce === 'UNKNOWN_SERVER_ERROR') t.ok(BETTER.includes(ours), `${name}: ${ours}`)
    else t.equal(ours, produce, name)
  }
})

test('a compacted topic refuses records without a key, and refuses damaged batches as Kafka does', async t => {
  for (const { name, hex, produce, produceCompacted } of vectors) {
    const expected = produceCompacted ?? produce
    const ours = answer(validateClientBatch(Buffer.from(hex, 'hex'), sampleConfig({ compacts: true }), NOW))
    // Some test data contains only Kafka's result for a topic that is not compacted. Such a topic accepts batches
    // without keys, and a compacted topic refuses them. So for these batches, the results are not compared.
    const hasKeys = ours !== 'INVALID_RECORD' || expected === 'INVALID_RECORD'
    if (expected === 'UNKNOWN_SERVER_ERROR') t.ok(BETTER.includes(ours), `${name}: ${ours}`)
    else if (hasKeys) t.equal(ours, expected, name)
  }
})

test('with moldau.check.compressed.batches=false, only damage inside the compressed data goes undetected', async t => {
  const config = sampleConfig({ checksCompressedBatches: false })
  let taken = 0
  for (const { name, hex, produce } of vectors) {
    const ours = answer(validateClientBatch(Buffer.from(hex, 'hex'), config, NOW))
    if (ours === produce || (produce === 'UNKNOWN_SERVER_ERROR' && BETTER.includes(ours))) continue
    t.equal(ours, 'NONE', name)
    t.match(name, COMPRESSED)
    taken++
  }
  t.ok(taken > 10)
  const damaged = Buffer.from(vectors.find(each => each.name === 'gzip-garbage')?.hex as string, 'hex')
  const rules = [{ compacts: true }, { compressionType: 'lz4' as const }, { maxDecompressedMessageBytes: 1000 }]
  for (const rule of [...rules, { messageTimestampBeforeMaxMs: 1 }]) {
    const result = validateClientBatch(damaged, { ...config, ...rule }, NOW)
    t.equal(answer(result), 'INVALID_RECORD', `a rule that requires the records: ${Object.keys(rule)}`)
  }
})

test('an accepted batch is stored unchanged', async t => {
  const sent = draft({ producerId: 7, producerEpoch: 0, baseSequence: 3 })
  const copy = Buffer.from(sent)
  const result = validateClientBatch(sent, sampleConfig(), NOW) as ValidBatch
  t.equal(result.batch.buffer, sent.buffer, 'no copy')
  t.ok(result.batch.equals(copy))
  t.equal(result.logAppendTimeMs, -1)
  const behind = Buffer.concat([copy, Buffer.from('junk')])
  t.ok((validateClientBatch(behind, sampleConfig(), NOW) as ValidBatch).batch.equals(copy), 'extra bytes are removed')
})

test("a batch above a size limit, before or after decompression, is refused with Kafka's error", async t => {
  const sent = draft()
  const limit = (changes: object): string => answer(validateClientBatch(Buffer.from(sent), sampleConfig(changes), NOW))
  t.equal(limit({ maxMessageBytes: sent.length }), 'NONE')
  t.equal(limit({ maxMessageBytes: sent.length - 1 }), 'MESSAGE_TOO_LARGE')
  t.equal(limit({ segmentBytes: sent.length - 1 }), 'RECORD_LIST_TOO_LARGE')
  const zeros = draft({ compression: 'gzip', records: [{ timestamp: NOW, key: null, value: Buffer.alloc(9000) }] })
  const unpacked = validateClientBatch(
    zeros,
    sampleConfig({ compressionType: 'uncompressed', maxMessageBytes: 9000 }),
    NOW
  )
  t.equal(answer(unpacked), 'MESSAGE_TOO_LARGE', 'also after decompression')
})

test("timestamps outside of the topic's limits are refused", async t => {
  const at = (timestamps: number[], changes: object = {}): ValidBatch | Refusal => {
    const records = timestamps.map(timestamp => ({ timestamp, key: Buffer.from('k'), value: null }))
    return validateClientBatch(buildBatch({ records }), sampleConfig(changes), NOW)
  }
  t.equal(answer(at([NOW, NOW + 3600000])), 'NONE')
  const future = at([NOW, NOW + 3600001, NOW, NOW + 3600002]) as Refusal
  t.equal(answer(future), 'INVALID_TIMESTAMP')
  t.strictSame(
    future.recordErrors.map(error => error.batchIndex),
    [1, 3]
  )
  t.equal(answer(at([0])), 'NONE', 'by default there is no limit on the past')
  const old = at([NOW - 10, NOW - 11, NOW], { messageTimestampBeforeMaxMs: 10 }) as Refusal
  t.equal(answer(old), 'INVALID_TIMESTAMP')
  t.strictSame(
    old.recordErrors.map(error => error.batchIndex),
    [1]
  )
  t.equal(answer(at([-1], { messageTimestampBeforeMaxMs: 10 })), 'NONE', 'a missing timestamp is valid')
  t.equal(answer(at([2 ** 53], { messageTimestampAfterMaxMs: Infinity })), 'INVALID_TIMESTAMP')
})

test('with LogAppendTime, the broker sets the timestamps, and refuses client batches marked LogAppendTime', async t => {
  const config = sampleConfig({ messageTimestampType: 'LogAppendTime' })
  const valid = validateClientBatch(draft({ compression: 'lz4' }), config, NOW + 9) as ValidBatch
  batch.checkBatch(valid.batch, 0)
  t.equal(valid.logAppendTimeMs, NOW + 9)
  t.strictSame(
    [...decodeRecords(valid.batch, 0)].map(record => record.timestamp),
    [NOW + 9, NOW + 9]
  )
  const claimed = validateClientBatch(draft({ timestampType: 'LogAppendTime' }), config, NOW) as Refusal
  t.equal(answer(claimed), 'INVALID_TIMESTAMP')
  t.equal(claimed.recordErrors.length, 2)
})

test('if a client sets header fields that only the broker may set, the broker corrects them', async t => {
  const claimed = validateClientBatch(draft({ timestampType: 'LogAppendTime' }), sampleConfig(), NOW) as ValidBatch
  batch.checkBatch(claimed.batch, 0)
  t.equal(batch.timestampTypeOf(claimed.batch, 0), 'CreateTime')
  const tooSmall = validateClientBatch(draft({ maxTimestamp: -1 }), sampleConfig(), NOW) as ValidBatch
  batch.checkBatch(tooSmall.batch, 0)
  t.equal(batch.maxTimestamp(tooSmall.batch, 0), NOW)
  const horizon = validateClientBatch(draft({ deleteHorizonMs: NOW - 5 }), sampleConfig(), NOW) as ValidBatch
  batch.checkBatch(horizon.batch, 0)
  t.equal(batch.hasDeleteHorizon(horizon.batch, 0), false)
})

test('a batch header gets the largest timestamp of its records, whatever the client wrote in the header', async t => {
  const day = 86_400_000
  const times: Record<string, number[]> = {
    'an old record before a new one': [NOW - 30 * day, NOW, NOW - 5],
    'the newest record first': [NOW, NOW - 30 * day],
    'one record without a timestamp': [-1, NOW - day],
    'no record with a timestamp': [-1, -1]
  }
  for (const [name, timestamps] of Object.entries(times)) {
    for (const compression of batch.CODECS) {
      for (const claimed of [undefined, NOW - 31 * day, -1, NOW + day, 2 ** 62]) {
        const records = timestamps.map(timestamp => ({ timestamp, key: null, value: Buffer.from('v') }))
        const sent = buildBatch({ records, compression, ...(claimed === undefined ? {} : { maxTimestamp: claimed }) })
        const result = validateClientBatch(sent, sampleConfig(), NOW) as ValidBatch
        batch.checkBatch(result.batch, 0)
        t.equal(batch.maxTimestamp(result.batch, 0), Math.max(...timestamps), `${name}, ${compression}, ${claimed}`)
      }
    }
  }
})

test('the timestamp limits also apply to a batch that declares LogAppendTime', async t => {
  const records = [{ timestamp: NOW + 86_400_000, key: null, value: null }]
  const sent = buildBatch({ records, timestampType: 'LogAppendTime', maxTimestamp: NOW })
  t.equal(answer(validateClientBatch(sent, sampleConfig(), NOW)), 'INVALID_TIMESTAMP')
})

test('max.decompressed.message.bytes limits each record of a compressed batch', async t => {
  const value = (size: number) => ({ timestamp: NOW, key: null, value: Buffer.alloc(size, 'x') })
  for (const compression of batch.CODECS) {
    // A record without a key and headers has 7 bytes more than its value. So a record with a value of 1000 bytes is
    // exactly as large as allowed.
    const fits = buildBatch({ records: [value(1000), value(1000)], compression })
    const config = sampleConfig({ maxDecompressedMessageBytes: 1007 })
    t.equal(answer(validateClientBatch(fits, config, NOW)), 'NONE', compression)
    const larger = buildBatch({ records: [value(1000), value(1001)], compression })
    const result = validateClientBatch(larger, config, NOW)
    t.equal(answer(result), compression === 'none' ? 'NONE' : 'INVALID_RECORD', compression)
    if (result.kind === 'refused') shows(t, result.recordErrors, [{ batchIndex: 1 }])
  }
})

test('a batch is recompressed if its topic uses a different codec, and the records stay the same', async t => {
  for (const compressionType of ['uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const codec = compressionType === 'uncompressed' ? 'none' : compressionType
    for (const sent of batch.CODECS) {
      const from = draft({ compression: sent, producerId: 9, producerEpoch: 1, baseSequence: 4 })
      const { batch: to } = validateClientBatch(Buffer.from(from), sampleConfig({ compressionType }), NOW) as ValidBatch
      batch.checkBatch(to, 0)
      t.equal(batch.compressionOf(to, 0), codec)
      t.strictSame([...decodeRecords(to, 0)], [...decodeRecords(from, 0)], `${sent} to ${codec}`)
      t.strictSame([batch.producerId(to, 0), batch.producerEpoch(to, 0), batch.baseSequence(to, 0)], [9, 1, 4])
      t.equal(batch.lastOffsetDelta(to, 0), 1)
    }
  }
})

test('offsets of records for a compacted topic are made consecutive', async t => {
  const records = [3, 0].map(offsetDelta => ({ timestamp: NOW, key: Buffer.from('k'), value: null, offsetDelta }))
  const sent = buildBatch({ records, lastOffsetDelta: 1 })
  const { batch: kept } = validateClientBatch(sent, sampleConfig({ compacts: true }), NOW) as ValidBatch
  t.strictSame(
    [...decodeRecords(kept, 0)].map(record => record.offset),
    [0, 1]
  )
})

test('a batch that decompresses to too many bytes or has a producer id beyond 2^53 is refused', async t => {
  const value = Buffer.alloc(110 * 1024 * 1024)
  const bomb = buildBatch({ compression: 'gzip', records: [{ timestamp: NOW, key: Buffer.from('k'), value }] })
  t.equal(answer(validateClientBatch(bomb, sampleConfig({ compacts: true }), NOW)), 'MESSAGE_TOO_LARGE')
  const far = draft({ producerId: 2 ** 53, baseSequence: 0 })
  t.equal(answer(validateClientBatch(far, sampleConfig(), NOW)), 'INVALID_RECORD')
  t.ok(usesZstd(draft({ compression: 'zstd' })))
  t.notOk(usesZstd(Buffer.alloc(10)))
})

test('a zstd batch is refused if its window is too large for streaming decoders', async t => {
  const answerFor = (windowDescriptor: number): string => {
    const sent = draft({ compression: 'zstd' })
    // Replaces the one-byte content size of the frame with a window.
    sent.set([0, windowDescriptor], batch.BATCH_HEADER_BYTES + 4)
    batch.setCrc(sent, 0)
    return answer(validateClientBatch(sent, sampleConfig(), NOW))
  }
  t.equal(answerFor(0x88), 'NONE', '128 MiB')
  t.equal(answerFor(0x89), 'INVALID_RECORD', '144 MiB')
})
