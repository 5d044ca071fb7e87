// Writes the archive for data/time-bounds.test.ts.
import assert from 'node:assert/strict'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../harness/waiting.ts'
import { startWithStore } from '../data/brokers.ts'
import { HISTORY } from '../data/contents.ts'
import { filesIn } from '../data/files.ts'
import { messageAt, range, send, timeOf } from '../data/records.ts'
import { PROMPT_RETENTION } from '../settings.ts'
import type { Writer } from './workspace.ts'

const TIERED_AT_ONCE =
  '--set remote.storage.enable=true --set local.retention.ms=1 --set moldau.remote.upload.max.age.ms=1'
const LATE = { ...messageAt(HISTORY.late), timestamp: String(timeOf(HISTORY.lateAs)) }

const isEmpty = (file: string): boolean => statSync(file, { throwIfNoEntry: false })?.size === 0

export const writeTimeBounds: Writer = async (t, workspace) => {
  const files = (folder: string, pattern: RegExp) => filesIn(join(workspace.directory, folder), pattern)
  const broker = await startWithStore(t, workspace.directory, 'data', PROMPT_RETENTION)
  await broker.ok('topic create quiet -p 1 --set retention.ms=1')
  const producer = await broker.producer()
  await send(producer, 'quiet', range(0, 10))
  await until(() => files('data/quiet-0', /^moldau-deleted-time$/).length > 0)
  await broker.ok('config set topic:quiet retention.ms=-1')
  await send(producer, 'quiet', range(10, 20))

  await broker.ok(`topic create history -p 1 ${TIERED_AT_ONCE}`)
  for (let first = 0; first < HISTORY.end; first += 5) {
    const messages = range(first, first + 5).map(offset => (offset === HISTORY.late ? LATE : messageAt(offset)))
    await producer.send({ topic: 'history', messages })
    await until(() => files('data/history-0', /\.log$/).every(isEmpty))
  }
  await broker.ok(`topic trim history --before ${HISTORY.start}`)
  await until(() =>
    files('data/__cluster_metadata-0', /^\d+\.log$/).some(file => readFileSync(file).includes('"expired"'))
  )
  assert.ok(files('bucket', /^topics.*\.list$/).length > 0, 'there is no list of segments')
  await broker.ok('store backup')
  await broker.stop()
  workspace.pack('time-bounds.tgz', 'data', 'bucket')
}
