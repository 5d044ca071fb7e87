// A broker that was shut down without checkpoints has all its data, also if its side files are damaged afterwards.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { brokerIn } from '../broker.ts'
import { releasedFiles } from '../released-files.ts'
import { factsIn, testEach } from './archives.ts'
import { EVENTS, PAYMENTS, PAYMENTS_TWICE } from './contents.ts'
import { committedOffsets, consume, consumePartitions, produce, range, recordsAt, timeOf } from './records.ts'

const ARCHIVES = releasedFiles('shutdown.tgz', '0.5.0')

async function checkData(t: Test, directory: string): Promise<void> {
  const { start, bytes } = EVENTS
  for (const end of [EVENTS.end, EVENTS.end + 1]) {
    const broker = await brokerIn(t, directory)
    t.strictSame(await consumePartitions(broker, 'events', 'payments', 'fresh'), {
      'events-0': recordsAt(range(start, end), bytes),
      'payments-0': recordsAt(PAYMENTS_TWICE),
      'fresh-0': recordsAt(PAYMENTS)
    })
    for (const offset of [20, 55]) {
      const time = new Date(timeOf(offset)).toISOString()
      t.strictSame(await consume(broker, `events --from ${time}`), recordsAt(range(offset, end), bytes))
    }
    t.strictSame(await committedOffsets(broker, 'billing', 'events'), [33])
    await produce(broker, 'events', [end], { bytes })
    await broker.stop()
  }
}

function edit(directory: string, name: string, change: (bytes: Buffer) => Buffer): void {
  const file = join(directory, 'data', name)
  const changed = change(readFileSync(file))
  assert.notDeepEqual(changed, readFileSync(file))
  writeFileSync(file, changed)
}

testEach(ARCHIVES, 'the shutdown counts as graceful', async (t, directory) => {
  const broker = await brokerIn(t, directory)
  await broker.stop()
  const { out, err } = await broker.program.ended
  t.notMatch(out + err, /unclean-start/)
  await checkData(t, directory)
})

testEach(ARCHIVES, 'a power failure loses what was not fsynced', async (t, directory) => {
  for (const [name, from] of factsIn<{ unsynced: [string, number][] }>(directory).unsynced)
    edit(directory, name, bytes => bytes.fill(0, from))
  await checkData(t, directory)
})

testEach(ARCHIVES, 'only checksums reveal two plausible changes', async (t, directory) => {
  edit(directory, 'log-start-offset-checkpoint', bytes =>
    Buffer.from(String(bytes).replace(`events 0 ${EVENTS.start}`, 'events 0 47'))
  )
  edit(directory, 'payments-0/00000000000000000000.txnindex', bytes => bytes.subarray(bytes.length / 2))
  await checkData(t, directory)
})
