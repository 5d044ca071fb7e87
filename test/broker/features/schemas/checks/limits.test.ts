// The limits on the thread that decodes payloads.
import { test } from 'tap'
import { CheckThread } from '../../../../../broker/features/schemas/checks/check-thread.ts'
import { BATCH_MS, type Job, Jobs } from '../../../../../broker/features/schemas/checks/jobs.ts'
import { systemClock } from '../../../../../broker/runtime/clock.ts'
import { createLogger } from '../../../../../broker/runtime/logger.ts'
import { buildBatch } from '../../../../../protocol/records/builder.ts'
import { withId } from '../../../../../protocol/schema-formats/base/wire.ts'
import { RealTurnsClock } from '../../../../harness/clock.ts'

const batchOf = (value: Buffer): Buffer => buildBatch({ records: [{ timestamp: -1, key: null, value }] })

function payloadJob(number: number, text: string | null): Job {
  const source = text === null ? null : { type: 'AVRO' as const, text, imports: [] }
  const schemas = [{ side: 'value' as const, schemaId: 1, number, source }]
  return { kind: 'payloads', batch: batchOf(withId(1, Buffer.of(2))), maxBytes: 1000, schemas }
}

test('parsed schemas are kept up to a limit, and a batch has a time limit', async t => {
  const jobs = new Jobs(systemClock)
  t.strictSame([await jobs.run(payloadJob(1, '"int"')), await jobs.run(payloadJob(1, null))], [[], []])
  await jobs.run(payloadJob(2, `"int"${' '.repeat(5 << 20)}`))
  t.equal(await jobs.run(payloadJob(1, null)), 'needs-sources')
  let nowMs = 0
  const slow = new Jobs({ ...systemClock, monotonicMs: () => (nowMs += BATCH_MS + 1) })
  t.equal(await slow.run(payloadJob(1, '"int"')), 'out-of-time')
})

test('a thread that fails or is stuck decides nothing, and the next job starts another', async t => {
  const clock = new RealTurnsClock()
  const thread = new CheckThread(clock, createLogger({ level: 'silent' }), 512)
  const alive = setInterval(() => {}, 1000)
  t.teardown(() => {
    thread.close()
    clearInterval(alive)
  })
  const stuck = thread.run(payloadJob(1, '"int"'))
  clock.advance(30_000)
  await t.rejects(stuck, { name: 'Undecided' })
  await t.rejects(thread.run({ kind: 'payloads', batch: Buffer.of(), maxBytes: 0, schemas: [] }), { name: 'Undecided' })
  t.strictSame(await thread.run(payloadJob(1, '"int"')), [])
  let isWanted = true
  const jobs = Array.from({ length: 10 }, () => thread.run(payloadJob(1, null), () => isWanted))
  isWanted = false
  const dropped = (await Promise.allSettled(jobs)).filter(each => each.status === 'rejected')
  t.equal(dropped.length, 2, 'jobs that the thread does not have yet are dropped')
})
