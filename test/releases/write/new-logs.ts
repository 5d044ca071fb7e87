// Writes the archives for data/new-logs.test.ts.
import assert from 'node:assert/strict'
import { renameSync, rmSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../harness/waiting.ts'
import { type Broker, brokerIn } from '../broker.ts'
import { filesIn } from '../data/files.ts'
import { produce, range } from '../data/records.ts'
import { producePaymentsWithOffsets } from './payments.ts'
import { journaledIn, WITHOUT_CHECKPOINTS } from './power-failure.ts'
import type { Writer } from './workspace.ts'

const MARK = /^moldau-topic-/
const ALL_BUT_MARK = /^(?!moldau-topic-)/

async function startWithNewLogs(t: Test, directory: string): Promise<Broker> {
  const broker = await brokerIn(t, directory, { settings: WITHOUT_CHECKPOINTS })
  await broker.ok('topic create first fresh payments single -p 1 --set segment.ms=36500d')
  // The first write opens the journal, and writes bypass it until it is open.
  await until(async () => {
    await produce(broker, 'first', [0])
    return journaledIn(join(directory, 'data')).has('first-0')
  })
  await produce(broker, 'fresh', range(0, 20))
  await produce(broker, 'single', [0])
  await producePaymentsWithOffsets(broker)
  const [mark] = filesIn(join(directory, 'data/fresh-0'), MARK)
  assert.ok(statSync(mark!).nlink > 1, 'the mark is not a hard link')
  return broker
}

/** Removes what a power failure can remove on a file system without a journal. */
export const writeMissingLogs: Writer = async (t, workspace) => {
  const broker = await startWithNewLogs(t, workspace.directory)
  await broker.kill()
  const data = join(workspace.directory, 'data')
  const journaled = [...journaledIn(data).keys()]
  const marked = journaled.filter(log => log !== 'first-0' && filesIn(join(data, log), MARK).length > 0)
  for (const log of ['fresh-0', 'single-0', 'payments-0']) assert.ok(marked.includes(log), `${marked} lack ${log}`)
  for (const file of marked.flatMap(log => filesIn(join(data, log), ALL_BUT_MARK))) rmSync(file)
  rmSync(join(data, 'single-0'), { recursive: true })
  workspace.pack('missing-logs.tgz', 'data')
}

export const writeTopicMarks: Writer = async (t, workspace) => {
  const broker = await startWithNewLogs(t, workspace.directory)
  await broker.stop()
  const data = join(workspace.directory, 'data')
  rmSync(join(data, 'fresh-0/partition.metadata'))
  truncateSync(join(data, 'single-0/partition.metadata'), 25)
  // The removal of a mark begins with this rename.
  const [mark] = filesIn(join(data, 'payments-0'), MARK)
  renameSync(mark!, `${mark}.tmp`)
  workspace.pack('topic-marks.tgz', 'data')
}
