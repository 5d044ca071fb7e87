// Tests that seeks, trims and deletions keep or count the unfinished jobs of a queue.
import { test } from 'tap'
import { applySeek, planSeek, type SeekTarget } from '../../../clients/operations/group-seek.ts'
import { applyTrim, planTrim } from '../../../clients/operations/partitions/trim.ts'
import { knownGroup } from '../../../clients/operations/requests/groups.ts'
import { RecordWriter } from '../../../clients/operations/requests/writer.ts'
import { allJobsIn, discardText, discardWarnings } from '../../../clients/operations/unfinished-jobs.ts'
import { startBroker } from '../../harness/brokers.ts'
import { QUEUE_SETTINGS, Stage } from './stage.ts'

test('a rewind keeps a delayed job, other commands count it, and a worker reports its deletion', async t => {
  const broker = await startBroker({ settings: QUEUE_SETTINGS })
  t.teardown(() => broker.stop())
  await Stage.use(broker.bootstrap, 'mail', async stage => {
    const { remote } = stage
    await stage.fill([])
    await stage.queue().add('reminder', { delayMs: 3_600_000 })
    await stage.write(['early', 'early'])
    const timestamp = Date.now() + 60_000
    const writer = await RecordWriter.open(remote)
    await writer.write({ topic: 'mail', partition: 0, key: null, value: Buffer.from('late'), timestamp })
    await writer.flush()
    await stage.take(3)
    const info = await knownGroup(remote, 'mail')
    const warningsOf = async (target: SeekTarget): Promise<string[]> => {
      const warnings: string[] = []
      await planSeek(remote, info, { ...target, onWarnings: each => warnings.push(...each) })
      return warnings
    }
    const to = { kind: 'time', timestamp } as const
    const discardsOne = [discardText('mail', 1)]
    t.strictSame(await warningsOf({ to: { kind: 'start' } }), [])
    t.strictSame(await warningsOf({ to: { kind: 'end' } }), discardsOne)
    t.strictSame(await warningsOf({ to, discard: true }), discardsOne)
    t.strictSame(await discardWarnings(remote, allJobsIn(['mail'])), discardsOne)
    t.strictSame(await discardWarnings(remote, allJobsIn(['other'])), [])

    await applySeek(remote, info, await planSeek(remote, info, { to }))
    t.match(
      String(await warningsOf({ to: { ...to, timestamp: timestamp + 1 } })),
      /keeps/,
      'before a worker has fetched'
    )
    t.strictSame(await stage.take(1), ['late#1'])
    await stage.finished(1)

    await applyTrim(remote, await planTrim(remote, [{ topic: 'mail', partitions: null }], { kind: 'end' }))
    await stage.write(['next'])
    await stage.take(1)
    t.match(stage.warnings.join(), /has deleted up to 1 unfinished job of mail:0/)
  })
})
