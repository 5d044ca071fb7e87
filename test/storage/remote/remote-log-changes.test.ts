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
import { isGarbageOf, keysOf, unnamedObjects } from '../../../storage/remote/garbage.ts'
import { indexKey, listKey, newObjectId, parseObjectName } from '../../../storage/remote/keys.ts'
import { compareWithListing } from '../../../storage/remote/listings.ts'
import {
  partsAround,
  withPagesOfSegments,
  withSegments,
  withStart
} from '../../../storage/remote/remote-log-changes.ts'
import { forgetPages, readList, segmentAt, segmentsOf } from '../../../storage/remote/segment-lists.ts'
import { batchesOf } from '../../../storage/store/calls.ts'
import { MemoryStore } from '../../../storage/store/memory-store.ts'
import type { ObjectStore } from '../../../storage/store/store.ts'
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

async function garbageIn(store: MemoryStore, log: RemoteLog): Promise<string[]> {
  const unnamed = (await Array.fromAsync(unnamedObjects({ store, folder }, log))).flat()
  return unnamed.flatMap(each => (isGarbageOf(log, each) ? each.key : [])).sort()
}

/** A log with three lists of several pages each, and without the objects of its segments. */
async function largeLog(count: number) {
  const random = seededRandom()
  const store = new MemoryStore({ clock, random })
  const place = { store, folder, random, limits: { inlineMax: 12, listSegments: 1000, listsMax: 3 } }
  const model = segmentsAfter(NO_REMOTE_LOG, count, random)
  async function* pages() {
    yield* batchesOf(model, 700)
  }
  const log = await withPagesOfSegments(place, NO_REMOTE_LOG, { count, pages: pages() }, NEWEST)
  await store.deleteObjects(await garbageIn(store, log))
  return { random, store, model, log }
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
        log = withStart(log, start, await partsAround(store, folder, log, start))
        model = model.filter(each => each.endOffset > start)
      }
      log = parseRemoteLog(formatRemoteLog(log))
      mostLists = Math.max(mostLists, log.lists.length)
      await store.deleteObjects(await garbageIn(store, log))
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
  for (const key of [...keysOf(folder, [lost!, named!]), `${folder}notes.txt`]) await store.put(key, [])
  t.strictSame(await garbageIn(store, log), keysOf(folder, [lost!]).sort())
  t.strictSame(await garbageIn(store, NO_REMOTE_LOG), [])
  t.strictSame(parseObjectName(indexKey('', named!)), {
    kind: 'index',
    baseOffset: 0,
    sequence: 1,
    id: named!.id,
    segment: named
  })
})

test('a large list is one JSON document, and is read and trimmed in pages', async t => {
  const { random, store, model, ...large } = await largeLog(45_000)
  let { log } = large
  const json = `${store.objects.get(listKey(folder, log.lists[0]!))}`.replace(/^.*\n/, '')
  t.equal(JSON.parse(json).segments.length, log.lists[0]!.count, 'as the last release reads it')
  t.ok(log.lists[0]!.count > 15_000 && (await readList(store, folder, log.lists[0]!)).length < 3000)
  for (let step = 0; step < 12; step++) {
    const start = log.startOffset + random.below(step % 2 === 0 ? 20_000 : 10)
    log = withStart(log, start, await partsAround(store, folder, log, start))
    const left = model.filter(each => each.endOffset > start)
    const wanted = left[random.below(left.length)]!
    t.strictSame(
      [(await allOf(store, log)).map(each => each.id).join(), remoteBytesOf(log)],
      [left.map(each => each.id).join(), left.reduce((sum, each) => sum + each.sizeInBytes, 0)]
    )
    t.strictSame(await segmentAt(store, folder, log, wanted.endOffset - 1), wanted)
  }
})

test('a wrong bit anywhere in a large list is a failure, and never a wrong segment', async t => {
  const { random, store, log } = await largeLog(6000)
  const [list] = log.lists
  const bytes = store.objects.get(listKey(folder, list!))!
  const read = () => Array.fromAsync(segmentsOf(store, folder, { lists: [list!], segments: [] }))
  const positions = [7, 20, 30, 50, bytes.length - 1, ...Array.from({ length: 20 }, () => random.below(bytes.length))]
  for (const position of positions) {
    forgetPages(store, folder, list!)
    bytes[position]! ^= 1
    await t.rejects(read(), { code: 'ERR_REMOTE_CORRUPT' }, `byte ${position}`)
    bytes[position]! ^= 1
  }
  await read()
  bytes[bytes.length - 10]! ^= 1
  await t.rejects(read(), { code: 'ERR_REMOTE_CORRUPT' }, 'also after its pages are known')
})

test('a sweep finds the garbage at both ends of a long log, and does not list its middle', async t => {
  const { store, model, ...large } = await largeLog(8000)
  const start = model[700]!.baseOffset
  const log = withStart(large.log, start, await partsAround(store, folder, large.log, start))
  const failed = [model.at(-1000)!, model.at(-1)!].map(each => ({ ...each, id: 'f'.repeat(16) }))
  for (const key of keysOf(folder, [...model, ...failed])) store.objects.set(key, Buffer.alloc(1))
  const before = store.requests.list
  t.strictSame(await garbageIn(store, log), keysOf(folder, [...model.slice(0, 700), ...failed]).sort())
  t.equal(store.requests.list - before, 5)
  const pages = await Array.fromAsync(store.list(folder))
  async function* list() {
    yield* pages.toReversed()
  }
  const descending = { url: store.url, get: store.get.bind(store), list } as unknown as MemoryStore
  t.strictSame(
    await garbageIn(descending, log),
    await garbageIn(store, log),
    'unless the server lists in another order'
  )
})

test('a comparison has each segment with its objects, in whatever order the server lists', async t => {
  const { store, model, log, random } = await largeLog(3000)
  const missing = [model[0]!, ...model.slice(900, 2100), model.at(-1)!].map(each => indexKey(folder, each))
  for (const key of keysOf(folder, model)) store.objects.set(key, Buffer.alloc(1))
  await store.deleteObjects(missing)
  const entries = (await Array.fromAsync(store.list(folder))).flat()
  const shuffled = entries.map(entry => ({ entry, place: random.below(1e9) })).sort((a, b) => a.place - b.place)
  async function* list() {
    for (const page of batchesOf(shuffled, 1000)) yield page.map(each => each.entry)
  }
  const unordered = { url: store.url, get: store.get.bind(store), list } as unknown as ObjectStore
  for (const each of [store, unordered]) {
    const found = await compareWithListing({ store: each, folder }, log, 0, async comparisons =>
      (await Array.fromAsync(comparisons)).flatMap(({ segments, objects }) => {
        const keys = new Set(objects.map(object => object.key))
        return keysOf(folder, segments).filter(key => !keys.has(key))
      })
    )
    t.strictSame(found, missing)
  }
})
