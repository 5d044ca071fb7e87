// The position of a partition, over any sequence of interrupted replays with different time limits.
import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import type { KafkaMessage } from 'kafkajs'
import { test } from 'tap'
import { type Coverage, startFor } from '../../../../clients/kafkajs/replay/coverage.ts'
import { PartitionReader } from '../../../../clients/kafkajs/replay/partition-reader.ts'

test('each continuation delivers exactly the remaining records before its limit', async () => {
  const before = fc.option(fc.nat(10), { nil: Number.POSITIVE_INFINITY })
  const replays = fc.array(fc.record({ before, count: fc.nat(8), skips: fc.boolean() }))
  const property = fc.property(fc.array(fc.nat(9), { maxLength: 30, size: 'max' }), replays, (timestamps, replays) => {
    const log = timestamps.map((each, offset) => ({ offset: `${offset}`, timestamp: `${each}` }) as KafkaMessage)
    const remaining = new Set(log)
    let coverage: Coverage = { offset: 0, scans: [] }
    for (const { before, count, skips } of replays) {
      const later = timestamps.flatMap((each, offset) => (each >= before ? offset : []))
      const from = startFor(coverage, before)
      const to = log.length
      const skipped = skips ? later.filter(each => each >= from).map(each => ({ from: each, to: each + 1 })) : []
      const range = {
        topic: 'a',
        partition: 0,
        from,
        to,
        stableTo: to,
        laterFrom: later[0] ?? to,
        skipped,
        leaderEpoch: 0
      }
      const reader: PartitionReader = new PartitionReader(range, { since: 0, before }, coverage, false)
      reader.accept(
        log.filter((_, offset) => !skipped.some(each => each.from === offset)),
        to
      )
      const expected = [...remaining].filter(each => Number(each.timestamp) < before)
      assert.equal(reader.count, expected.length)
      for (const each of expected.slice(0, count)) {
        assert.equal(reader.take(), each)
        remaining.delete(each)
      }
      coverage = reader.coverage
    }
  })
  await fc.assert(property, { numRuns: 500 })
})
