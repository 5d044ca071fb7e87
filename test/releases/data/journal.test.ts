// Records are recovered from the journal of a killed broker. The segments in these archives are truncated, as after a
// power failure. Each test starts the broker twice, to show that the records remain after the journal was replayed.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { factsIn, testEach } from './archives.ts'
import { bytesIn, JOURNAL_FILE, JOURNAL_PARTITIONS, type JournalFacts, PAYMENTS, WIDE } from './contents.ts'
import { committedOffsets, consumePartitions, range, recordsAt, send } from './records.ts'

const KILLED = releasedFiles('journal-killed.tgz', '0.3.0')
const OVERLAPPING = releasedFiles('journal-overlapping.tgz', '0.4.0')

testEach(KILLED, 'records, transactions and committed offsets are recovered', async (t, directory) => {
  for (const count of [50, 51]) {
    const broker = await brokerIn(t, directory)
    const small = recordsAt(range(0, count))
    t.strictSame(await consumePartitions(broker, 'small', 'payments'), {
      'small-0': small,
      'small-1': small,
      'small-2': small,
      'payments-0': recordsAt(PAYMENTS)
    })
    t.strictSame(await committedOffsets(broker, 'billing', 'small'), [42, 42, 42])
    const producer = await broker.producer()
    for (const partition of [0, 1, 2]) await send(producer, 'small', [count], { partition })
    await broker.kill()
  }
})

/** Checks that each partition has at least the given number of records, and appends one. Returns the new numbers. */
async function recoverAndAppend(
  t: Test,
  directory: string,
  minimum: Record<string, number>
): Promise<Record<string, number>> {
  const broker = await brokerIn(t, directory)
  const producer = await broker.producer()
  const found = await consumePartitions(broker, 'small', 'medium', 'payments')
  const counts: Record<string, number> = {}
  for (const topic of ['small', 'medium']) {
    for (const partition of JOURNAL_PARTITIONS) {
      const name = `${topic}-${partition}`
      const bytes = bytesIn(topic, partition)
      const records = found[name] ?? []
      const end = Math.max(minimum[name]!, records.length)
      t.strictSame(records, recordsAt(range(0, end), bytes), name)
      await send(producer, topic, [records.length], { partition, bytes })
      counts[name] = records.length + 1
    }
  }
  t.strictSame(found['payments-0'], recordsAt(PAYMENTS))
  t.strictSame(await committedOffsets(broker, 'billing', 'payments'), [5])
  await broker.kill()
  return counts
}

testEach(OVERLAPPING, 'every acknowledged record is recovered', async (t, directory) => {
  const counts = await recoverAndAppend(t, directory, factsIn<JournalFacts>(directory).acknowledged)
  await recoverAndAppend(t, directory, counts)
})

testEach(OVERLAPPING, 'the loss of a commit that was not fsynced is not corruption', async (t, directory) => {
  const { at, upto, before } = factsIn<JournalFacts>(directory).open
  const journal = join(directory, JOURNAL_FILE)
  writeFileSync(journal, readFileSync(journal).fill(0, at, upto))
  const counts = await recoverAndAppend(t, directory, before)
  await recoverAndAppend(t, directory, counts)
})

testEach(
  releasedFiles('journal-large.tgz', '0.5.0'),
  'logs are recovered from their first record',
  async (t, directory) => {
    for (const added of [0, 1]) {
      const broker = await brokerIn(t, directory)
      const found = await consumePartitions(broker, 'wide', 'fresh', 'payments')
      t.strictSame(found['fresh-0'], recordsAt(range(0, 3 + added)))
      t.strictSame(found['payments-0'], recordsAt(PAYMENTS))
      t.strictSame(await committedOffsets(broker, 'billing', 'payments'), [5])
      const producer = await broker.producer()
      for (const partition of range(0, WIDE.partitions)) {
        const bytes = WIDE.bytes + partition
        t.strictSame(found[`wide-${partition}`], recordsAt(range(0, WIDE.records + added), bytes))
        await send(producer, 'wide', [WIDE.records + added], { partition, bytes })
      }
      await send(producer, 'fresh', [3 + added])
      await broker.kill()
    }
  }
)
