// Writes the archives for data/journal.test.ts.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { liveEntries } from '../../../storage/journal/live-entries.ts'
import { type Broker, brokerIn, clientConfig } from '../broker.ts'
import { bytesIn, JOURNAL_FILE, JOURNAL_PARTITIONS, type JournalFacts, WIDE } from '../data/contents.ts'
import { messageAt, range, send } from '../data/records.ts'
import { required } from '../package.ts'
import { producePayments } from './payments.ts'
import { truncateJournaled, WITHOUT_CHECKPOINTS } from './power-failure.ts'
import type { Writer } from './workspace.ts'

export const writeJournal: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory, { settings: WITHOUT_CHECKPOINTS })
  await broker.ok('topic create small -p 3')
  await broker.ok('topic create payments -p 1 --set segment.ms=36500d')
  await broker.ok('group seek billing --create --topic small --to start')
  const producer = await broker.producer()
  for (const offset of range(0, 50)) {
    await Promise.all([0, 1, 2].map(partition => send(producer, 'small', [offset], { partition })))
  }
  await producePayments(broker)
  await broker.ok('group seek billing --to 42')
  await broker.kill()
  const truncated = truncateJournaled(join(workspace.directory, 'data'))
  assert.ok(truncated.includes('small-0') && truncated.includes('payments-0'), `the journal has only ${truncated}`)
  workspace.pack('journal-killed.tgz', 'data')
}

interface Commit {
  readonly at: number
  readonly upto: number
  /** The number of earlier commits, and how many of them were fsynced when this one was written. */
  readonly earlier: number
  readonly durable: number
}

/** Reads version 3 of the journal format, in which each commit starts with the salt from the file's header. */
function commitsOf(journal: Buffer): Commit[] {
  const salt = journal.subarray(12, 20)
  const commits: Commit[] = []
  let at = journal.indexOf(salt, 24)
  while (at >= 0) {
    const upto = at + 16 + journal.readUInt32BE(at + 8)
    commits.push({ at, upto, earlier: journal.readUInt32BE(at + 16), durable: journal.readUInt32BE(at + 20) })
    at = journal.indexOf(salt, upto)
  }
  return commits
}

/** Finds a commit that a power failure after the last write could have lost, while later commits survived. */
function openCommitOf(journal: Buffer): JournalFacts['open'] {
  const commits = commitsOf(journal)
  const last = commits.at(-1)!
  const overlapping = commits.filter(each => each.durable < each.earlier)
  assert.ok(overlapping.length > 20, `only ${overlapping.length} of ${commits.length} commits overlap`)
  assert.ok(overlapping.includes(last), 'the last commit does not overlap; repeat this step')
  const { at, upto } = commits[last.durable]!
  const ends = [...liveEntries([journal.subarray(0, at)])].map(([name, entries]) => [name, entries.at(-1)!.end])
  return { at, upto, before: Object.fromEntries(ends) }
}

async function killUnderLoad(broker: Broker): Promise<JournalFacts['acknowledged']> {
  const acknowledged: Record<string, number> = {}
  const producers = await Promise.all(JOURNAL_PARTITIONS.map(() => broker.producer({ retry: { retries: 3 } })))
  const load = async (partition: number, from: number, end: number): Promise<void> => {
    for (let offset = from; offset < end && broker.program.isRunning; offset++) {
      await send(producers[partition]!, 'small', [offset], { partition, bytes: bytesIn('small', partition) })
      acknowledged[`small-${partition}`] = offset + 1
      // Different intervals keep the producers from sharing one commit.
      await pause(3 * partition)
    }
  }
  await load(0, 0, 30)
  for (const offset of range(0, 6)) {
    const messages = JOURNAL_PARTITIONS.map(partition =>
      messageAt(offset, { partition, bytes: bytesIn('medium', partition) })
    )
    await producers[0]!.send({ topic: 'medium', messages })
    for (const partition of JOURNAL_PARTITIONS) acknowledged[`medium-${partition}`] = offset + 1
  }
  const background = JOURNAL_PARTITIONS.slice(1).map(partition => load(partition, 0, Number.POSITIVE_INFINITY))
  await Promise.race([load(0, 30, 70), ...background])
  await broker.program.kill()
  await Promise.allSettled(background)
  return acknowledged
}

export const writeOverlappingJournal: Writer = async (t, workspace) => {
  const nodeOptions = ['--import', new URL('./slow-fsync.ts', import.meta.url).href]
  const broker = await brokerIn(t, workspace.directory, { settings: WITHOUT_CHECKPOINTS, nodeOptions })
  await broker.ok(`topic create small medium -p ${JOURNAL_PARTITIONS.length}`)
  await broker.ok('topic create payments -p 1 --set segment.ms=36500d')
  await broker.ok('group seek billing --create --topic payments --to start')
  await producePayments(broker)
  await broker.ok('group seek billing --to 5')
  const acknowledged = await killUnderLoad(broker)
  const open = openCommitOf(readFileSync(join(workspace.directory, JOURNAL_FILE)))
  const truncated = truncateJournaled(join(workspace.directory, 'data'))
  assert.ok(truncated.includes('medium-7') && truncated.includes('payments-0'), `the journal has only ${truncated}`)
  workspace.save('facts.json', { acknowledged, open })
  workspace.pack('journal-overlapping.tgz', 'data', 'facts.json')
}

/** The journal grows only under a fast load. */
export const writeLargeJournal: Writer = async (t, workspace) => {
  const broker = await brokerIn(t, workspace.directory, { settings: WITHOUT_CHECKPOINTS })
  await broker.ok(`topic create wide -p ${WIDE.partitions}`)
  const { Kafka } = required('moldau/kafkajs')
  const producer = await broker.connect(new Kafka(clientConfig(broker.bootstrap)).producer({ idempotent: true }))
  for (const offset of range(0, WIDE.records)) {
    const messages = range(0, WIDE.partitions).map(partition =>
      messageAt(offset, { partition, bytes: WIDE.bytes + partition })
    )
    await producer.send({ topic: 'wide', messages })
  }
  await broker.ok('topic create fresh payments -p 1 --set segment.ms=36500d')
  await send(producer, 'fresh', range(0, 3))
  await producePayments(broker)
  await broker.ok('group seek billing --create --topic payments --to 5')
  await broker.kill()

  const data = join(workspace.directory, 'data')
  const truncated = truncateJournaled(data)
  for (const name of ['fresh-0', 'wide-0']) assert.ok(truncated.includes(name), `the journal lacks ${name}`)
  for (const name of truncated) {
    // Of a log with this mark, only the directory has been fsynced.
    const files = readdirSync(join(data, name))
    if (!files.some(each => each.startsWith('moldau-topic-'))) continue
    for (const file of files) if (!file.endsWith('.log')) truncateSync(join(data, name, file))
  }
  workspace.pack('journal-large.tgz', 'data')
}
