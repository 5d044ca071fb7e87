// Random additions and expiries keep a remote log equal to a plain array of segments, and keep its entry bounded.
import { test } from 'tap'
import {
  formatRemoteLog,
  NO_REMOTE_LOG,
  parseRemoteLog,
  type RemoteLog,
  type RemoteSegment,
  remoteBytesOf
} from '../../../protocol/cluster/remote-log.ts'
import { garbageIn } from '../../../storage/remote/garbage.ts'
import { dataKey, indexKey, listKey, newObjectId, parseObjectName } from '../../../storage/remote/keys.ts'
import { listAround, withSegments, withStart } from '../../../storage/remote/remote-log-changes.ts'
import { readList, segmentsOf } from '../../../storage/remote/segment-lists.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'
import { type SeededRandom, seededRandom } from '../../harness/random.ts'

const folder = 'topics/t/0/'
const NEWEST = { lastEpoch: 3, uploadedMs: 5 }
const clock = { after: (_: number, fn: () => void) => queueMicrotask(fn) }

function segmentsAfter(log: RemoteLog, count: number, random: SeededRandom): RemoteSegment[] {
  let endOffset = log.endOffset
  return Array.from({ length: count }, () => {
    const baseOffset = endOffset
    endOffset += 1 + random.below(5)
    const facts = {
      maxTimestamp: 1_800_000_000_000 + random.below(1e6),
      sizeInBytes: random.below(2 ** 30),
      objects: 1
    }
    return { baseOffset, endOffset, ...facts, sequence: log.sequence + 1, id: newObjectId(random), uploaderEpoch: 2 }
  })
}

async function allOf(store: MemoryStore, log: RemoteLog): Promise<RemoteSegment[]> {
  const all: RemoteSegment[] = []
  for await (const segments of segmentsOf(store, folder, log)) all.push(...segments)
  return all
}

test('a remote log has the segments of its model, also after its garbage is deleted', async t => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = seededRandom(seed)
    const store = new MemoryStore({ clock, random })
    const limits = { inlineMax: 1 + random.below(3), listSegments: 2 + random.below(5), listsMax: 2 + random.below(3) }
    let log = NO_REMOTE_LOG
    let model = [] as RemoteSegment[]
    let mostLists = 0
    for (let step = 0; step < 60; step++) {
      if (random.below(5) > 0) {
        const added = segmentsAfter(log, random.below(8) === 0 ? 20 : 1, random)
        log = await withSegments({ store, folder, random, limits }, log, added, NEWEST)
        model.push(...added)
      } else {
        const start = log.startOffset + random.below(1 + ((log.endOffset - log.startOffset + 3) >> random.below(4)))
        const cut = listAround(log, start)
        log = withStart(log, start, cut ? await readList(store, folder, cut) : [])
        model = model.filter(each => each.endOffset > start)
      }
      log = parseRemoteLog(formatRemoteLog(log))
      mostLists = Math.max(mostLists, log.lists.length)
      await store.deleteObjects((await garbageIn(store, folder, log)).keys)
    }
    const bytes = model.reduce((sum, each) => sum + each.sizeInBytes, 0)
    t.strictSame(
      [await allOf(store, log), remoteBytesOf(log), mostLists, store.keys()],
      [model, bytes, limits.listsMax, log.lists.map(each => listKey(folder, each)).sort()],
      `seed ${seed}`
    )
  }
})

test('the entry for 100,000 segments has less than 8 KiB', async t => {
  const random = seededRandom()
  const place = { store: new MemoryStore({ clock, random }), folder, random: { uuid: random.uuid } }
  const log = await withSegments(place, NO_REMOTE_LOG, segmentsAfter(NO_REMOTE_LOG, 100_000, random), NEWEST)
  t.ok(formatRemoteLog(log).length < 8192)
  t.ok(Math.max(...log.lists.map(each => each.count)) <= 2000)
})

test('garbage is what was written for this sequence or an earlier one, and is not named', async t => {
  const random = seededRandom()
  const store = new MemoryStore({ clock, random })
  const [lost] = segmentsAfter(NO_REMOTE_LOG, 1, random)
  const [named] = segmentsAfter(NO_REMOTE_LOG, 1, random)
  const log = await withSegments({ store, folder, random }, NO_REMOTE_LOG, [named!], NEWEST)
  const keysOf = (segment: RemoteSegment): string[] => [dataKey(folder, segment, 0), indexKey(folder, segment)]
  for (const key of [...keysOf(lost!), ...keysOf(named!), `${folder}notes.txt`]) await store.put(key, [])
  const found = await garbageIn(store, folder, log)
  t.strictSame([found.keys.sort(), found.hasUnfinished], [keysOf(lost!).sort(), false])
  t.strictSame(await garbageIn(store, folder, NO_REMOTE_LOG), { keys: [], hasUnfinished: true })
  t.strictSame(parseObjectName(indexKey('', named!)), { kind: 'index', sequence: 1, id: named!.id, segment: named })
})
