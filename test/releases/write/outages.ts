// Writes the archives for data/outages.test.ts.

import { cpSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { freePorts } from '../../harness/ports.ts'
import { clusterIn, nodesIn, startAll } from '../broker.ts'
import { recoveredNodes, waitForThreeInSync } from '../data/brokers.ts'
import { consume, produce, range, recordsAt, send } from '../data/records.ts'
import { eventuallyEquals, eventuallyMatches, retry } from '../retries.ts'
import { type Settings, SMALL } from '../settings.ts'
import { producePayments } from './payments.ts'
import type { Writer } from './workspace.ts'

/** All three nodes are killed, and the former leader misses the election. */
async function missElection(
  t: Test,
  directory: string,
  settings: Settings,
  end: 'kill' | 'stop'
): Promise<{ formerLeader: number }> {
  const nodes = nodesIn(t, directory, settings, await freePorts(6))
  const brokers = await startAll(nodes)
  await retry(() => brokers[0].ok('topic create events -p 1 -r 3 --set segment.ms=36500d'))
  await waitForThreeInSync(brokers[0], 'events')
  const [topic] = await brokers[0].json<[{ partitions: [{ leader: number }] }]>('topic describe events')
  const formerLeader = topic.partitions[0].leader
  const leader = brokers[formerLeader - 1]!
  const others = [1, 2, 3].filter(id => id !== formerLeader)
  const producer = await leader.producer({ idempotent: false })
  await send(producer, 'events', range(0, 21))
  await Promise.all(others.map(id => brokers[id - 1]!.kill()))
  await producer.send({ topic: 'events', acks: 1, messages: [{ value: 'unreplicated' }] })
  await eventuallyMatches(t, () => leader.ok(`dump data-${formerLeader}/events-0`), /unreplicated/)
  await leader.kill()

  const survivors = await Promise.all(others.map(nodes.start))
  await eventuallyEquals(t, () => consume(survivors[0]!, 'events'), recordsAt(range(0, 21)))
  await produce(survivors[0]!, 'events', range(21, 30))
  await Promise.all(survivors.map(each => each[end]()))
  t.match(await leader.ok(`dump data-${others[0]}/events-0 --batches`), /eaderEpoch":\d{3}/, 'epochs are skipped')
  return { formerLeader }
}

export const writeSkippedEpochs: Writer = async (t, workspace) => {
  workspace.save('facts.json', await missElection(t, workspace.directory, SMALL, 'kill'))
  workspace.pack('skipped-epochs.tgz', 'data-1', 'data-2', 'data-3', 'facts.json')
}

/** `late` is the cluster before its former leader returns, and `returned` is the same cluster afterwards. */
export const writeUncommitted: Writer = async (t, workspace) => {
  const late = join(workspace.directory, 'late')
  const returned = join(workspace.directory, 'returned')
  mkdirSync(late)
  const withSnapshots = { ...SMALL, 'metadata.log.max.record.bytes.between.snapshots': 1 }
  workspace.save('facts.json', await missElection(t, late, withSnapshots, 'stop'))
  cpSync(late, returned, { recursive: true, preserveTimestamps: true })
  const brokers = await clusterIn(t, returned, SMALL)
  await waitForThreeInSync(brokers[0], 'events')
  await eventuallyMatches(t, () => brokers[0].ok('quarantine list events -o json'), /"uncommitted"/)
  await Promise.all(brokers.map(each => each.stop()))
  const logDirs = [1, 2, 3].flatMap(id => [`late/data-${id}`, `returned/data-${id}`])
  workspace.pack('uncommitted.tgz', 'facts.json', ...logDirs)
}

/** `pending` is node 1 after `quorum recover`, and `data-1` is the same node after it has run alone. */
export const writeRecoveredQuorum: Writer = async (t, workspace) => {
  const { directory } = workspace
  const nodes = await recoveredNodes(t, directory)
  const [first, second, third] = await startAll(nodes)
  await retry(() => first.ok('topic create events payments -p 1 -r 3 --set segment.ms=36500d'))
  await waitForThreeInSync(first, 'events', 'payments')
  await produce(first, 'events', range(0, 20))
  await producePayments(first)
  await first.ok('group seek billing --create --topic events --to 11')
  await waitForThreeInSync(first, 'events', 'payments', '__consumer_offsets', '__transaction_state')
  await first.kill()
  await retry(() => second.ok('produce events', 'unreplicated'))
  await Promise.all([second.kill(), third.kill()])
  await first.ok(`quorum recover --yes ${nodes.flagsOf(1)}`)
  cpSync(join(directory, 'data-1'), join(directory, 'pending'), { recursive: true })

  const survivor = await nodes.start(1)
  await eventuallyEquals(t, () => consume(survivor, 'events'), recordsAt(range(0, 20)))
  await produce(survivor, 'events', range(20, 30))
  await survivor.stop()
  workspace.pack('recovered-quorum.tgz', 'pending', 'data-1', 'data-2')
}
