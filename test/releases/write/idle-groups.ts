// Writes the archives for data/idle-groups.test.ts.

import { join } from 'node:path'
import { brokerIn } from '../broker.ts'
import { DEFAULT_EXPIRY, IDLE_DAYS, IDLE_GROUPS, readWithStockClient } from '../data/idle-groups.ts'
import { produceLabelled } from '../data/labelled.ts'
import { committedOffsets, produce, range } from '../data/records.ts'
import { readAsGroup, runConsumer } from '../own-client.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { SMALL } from '../settings.ts'
import type { Workspace, Writer } from './workspace.ts'

const ALL_EVENTS = { topic: 'events', fromBeginning: true }
const member = (groupId: string) => ({ groupId, groupProtocol: 'consumer' }) as const

/** Returns the options of Node.js for a broker that runs in the past. */
function clockSetBack(workspace: Workspace): string[] {
  workspace.save('past.cjs', `const present = Date.now\nDate.now = () => present() - ${IDLE_DAYS} * 86_400_000\n`)
  return ['--require', join(workspace.directory, 'past.cjs')]
}

/** Both groups have read the first of three topics with one name. The third has three records. */
export const writeDeferredStarts: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory)
  await broker.ok('topic create events -p 1')
  await produce(broker, 'events', range(0, 6))
  t.strictSame(await readWithStockClient(broker, 'stock', ALL_EVENTS, 5), range(0, 6))
  t.strictSame(await readAsGroup(broker, member('own'), ALL_EVENTS), range(0, 6))
  for (const _ of ['second', 'third']) {
    await broker.ok('topic delete events')
    await retry(() => broker.ok('topic create events -p 1'))
  }
  await produce(broker, 'events', range(0, 3))
  await broker.kill()
  workspace.pack('deferred-starts.tgz', 'data')
}

/** Both groups commit while the broker's clock is set back. `former` leaves then, and `recent` in the present. */
export const writeEmptyGroups: Writer = async (t, workspace) => {
  const { directory } = workspace
  const settings = { ...SMALL, 'log.message.timestamp.type': 'LogAppendTime' }
  const past = await brokerIn(t, directory, { settings, nodeOptions: clockSetBack(workspace) })
  await past.ok('topic create events -p 1')
  await produce(past, 'events', [0, 1])
  await readAsGroup(past, member('former'), ALL_EVENTS)
  const recent = await runConsumer(past, member('recent'), ALL_EVENTS)
  await eventuallyEquals(t, () => committedOffsets(past, 'recent', 'events'), [2])
  // Unlike `past.stop()`, this leaves the consumer in its group.
  await past.program.stop()

  const broker = await brokerIn(t, directory, { settings, port: Number(past.bootstrap.split(':')[1]) })
  await eventuallyMatches(t, () => broker.ok('group describe recent'), /stable/i)
  await recent.disconnect()
  await eventuallyMatches(t, () => broker.ok('group describe recent'), /empty/i)
  workspace.save('facts.json', { emptySinceMs: Date.now() })
  await broker.kill()
  workspace.pack('empty-groups.tgz', 'data', 'facts.json')
}

/** Both groups commit while the broker's clock is set back. A broker with the default retention has run since. */
export const writeIdleOffsets: Writer = async (t, workspace) => {
  const settings = { ...DEFAULT_EXPIRY, 'log.message.timestamp.type': 'LogAppendTime' }
  const past = await brokerIn(t, workspace.directory, { settings, nodeOptions: clockSetBack(workspace) })
  await past.ok('topic create prices -p 1')
  await produceLabelled(past, 'prices', [0, 1])
  for (const group of IDLE_GROUPS) await readAsGroup(past, group, { topic: 'prices', fromBeginning: true })
  await past.stop()

  const broker = await brokerIn(t, workspace.directory, { settings })
  await produceLabelled(broker, 'prices', [2])
  for (const { groupId } of IDLE_GROUPS) t.strictSame(await committedOffsets(broker, groupId, 'prices'), [2])
  await broker.stop()
  workspace.pack('idle-offsets.tgz', 'data')
}
