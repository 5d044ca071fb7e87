// The move of all clients to the target, and the checks that nothing was lost or doubled on the way.
import assert from 'node:assert/strict'
import { MIRRORED_PRODUCER_IDS } from '../../../protocol/calls/mirror-description.ts'
import { CODECS } from '../../../protocol/records/batch.ts'
import { LOADED_TOPICS } from './following.ts'
import { READERS, type Reader, type Reads } from './load.ts'
import { committedOf, type Entry, logsOf, offsetsOf } from './logs.ts'
import { committedOffsets, mirrorCommand, type Scene } from './scene.ts'

/** What the clients had done at the source when they left. */
export interface AtSource {
  readonly reads: Record<Reader, Reads>
  readonly orders: number
}

/** The consumers leave first, so that records are waiting for them at the target. */
export async function moveClients(scene: Scene): Promise<AtSource> {
  const { load, target, name } = scene
  await load.untilRead()
  await load.stop('consumers')
  await load.untilWritten()
  load.silences.begin()
  await load.untilWritten()
  await load.stop('producers')
  const atSource = { reads: load.reads, orders: load.orders }
  const beganMs = performance.now()
  await mirrorCommand(scene, 'promote', name)
  const commandMs = performance.now() - beganMs
  load.startProducers(target.bootstrap)
  await load.untilWritten()
  const [silence, command] = [load.silences.longestMs, commandMs].map(Math.round)
  console.log(`        the longest silence was ${silence} ms, of which the command took ${command} ms`)
  await load.startConsumers(target.bootstrap)
  await load.untilWritten()
  await load.stop('producers')
  return atSource
}

const valuesOf = (entries: readonly Entry[]): string[] => entries.map(each => String(each.value))
const counted = (from: number, upto: number): string[] => Array.from({ length: upto - from }, (_, i) => `${from + i}`)

/** Each acknowledged record is in its topic once, and each order was copied once. For transactions, the part before the
 *  move is what the source has committed: after a kill, Apache Kafka can lose a marker. */
export async function checkWrites({ load, source, target, prefix }: Scene, atSource: AtSource): Promise<void> {
  const events = await logsOf(target.bootstrap, `${prefix}events`)
  for (const [partition, codec] of CODECS.entries()) {
    assert.deepEqual(valuesOf(events[partition]!), counted(0, load.counts[partition]!), codec)
    assert.deepEqual([...new Set(events[partition]!.map(each => each.codec))], [codec])
  }
  const committedIn = async ({ bootstrap }: { bootstrap: string }, name: string): Promise<Entry[][]> =>
    (await logsOf(bootstrap, prefix + name)).map(committedOf)
  const expectAtTarget = async (name: string, since: string[]): Promise<void> => {
    const expected = [...valuesOf((await committedIn(source, name)).flat()), ...since].sort()
    const found = async () => valuesOf((await committedIn(target, name)).flat()).sort()
    await load.until(`${expected.length} ${name}`, async () => (await found()).length >= expected.length)
    assert.deepEqual(await found(), expected, `the ${name} differ`)
    if (String(expected) !== String(counted(0, load.orders).sort())) console.log(`        the source has wrong ${name}`)
  }
  await expectAtTarget('orders', counted(atSource.orders, load.orders))
  const next = await committedOffsets(source, `${prefix}copier`, `${prefix}orders`)
  const orders = await committedIn(target, 'orders')
  await expectAtTarget('copies', valuesOf(orders.flatMap((log, i) => log.filter(each => each.offset >= next[i]!))))
  const records = load.counts.reduce((sum, each) => sum + each)
  console.log(`        ${records} records and ${load.orders} copies: 0 lost, 0 doubled`)
}

/** At the target, a group reads exactly the records from the offset on that it had committed at the source. */
export async function checkReads({ load, source, target, prefix }: Scene, atSource: AtSource): Promise<void> {
  for (const reader of Object.keys(READERS) as Reader[]) {
    for (const topic of READERS[reader].map(name => prefix + name)) {
      const committed = await committedOffsets(source, prefix + reader, topic)
      for (const [partition, log] of (await logsOf(target.bootstrap, topic)).entries()) {
        const place = `${topic} ${partition}`
        const offsets = committedOf(log).map(each => each.offset)
        const before = new Set(atSource.reads[reader].get(place))
        const missed = offsets.filter(each => each < committed[partition]! && !before.has(each))
        assert.deepEqual(missed, [], `${reader} in ${place}, at the source`)
        const expected = offsets.filter(each => each >= committed[partition]!)
        const read = (): number[] => load.reads[reader].get(place) ?? []
        await load.until(`${reader} at the end of ${place}`, () => read().at(-1) === expected.at(-1))
        assert.deepEqual(read(), expected, `${reader} in ${place}, at the target`)
      }
    }
  }
  await load.stop('consumers')
}

function asMirrored(entry: Entry): Entry {
  return entry.producerId < 0 ? entry : { ...entry, producerId: entry.producerId + MIRRORED_PRODUCER_IDS }
}

/** Compares every entry below the source's end, with aborted records and markers. */
export async function compareLogs({ source, target, prefix }: Scene): Promise<void> {
  for (const topic of [...LOADED_TOPICS, 'trimmed', 'later'].map(name => prefix + name)) {
    const ends = await offsetsOf(source.bootstrap, topic, 'end')
    const originals = await logsOf(source.bootstrap, topic)
    const copies = await logsOf(target.bootstrap, topic)
    assert.equal(copies.length, originals.length, `the partitions of ${topic}`)
    for (const [partition, end] of ends.entries()) {
      const original = originals[partition]!.map(asMirrored)
      const copy = copies[partition]!.filter(each => each.offset < end)
      if (topic.endsWith('prices')) compareCompacted(original, copy, copies[partition]!)
      else assert.deepEqual(copy, original, `${topic}-${partition}`)
      const own = copies[partition]!.slice(copy.length)
      assert.deepEqual(
        own.filter(each => each.kind !== 'marker' && each.producerId >= MIRRORED_PRODUCER_IDS),
        []
      )
    }
  }
}

/** Both clusters compact by themselves, so either may lack records that later ones have replaced. */
function compareCompacted(original: readonly Entry[], copy: readonly Entry[], whole: readonly Entry[]): void {
  assert.ok(copy[0]!.offset > 0, 'the copy begins with a gap')
  const copied = new Map(copy.map(each => [each.offset, each]))
  const newest = new Map(committedOf(whole).map(each => [String(each.key), each.offset]))
  const committed = new Set(committedOf(original))
  for (const entry of original) {
    if (copied.has(entry.offset)) assert.deepEqual(copied.get(entry.offset), entry)
    else if (committed.has(entry)) assert.ok(newest.get(String(entry.key))! > entry.offset, `offset ${entry.offset}`)
  }
}
