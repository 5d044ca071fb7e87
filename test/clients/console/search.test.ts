// Searches all partitions of a topic. With any page size, the result must equal a sorted list of the matching records.
import * as fc from 'fast-check'
import { test } from 'tap'
import { cursorText, parseCursor } from '../../../clients/console/api/records/cursor.ts'
import { type Found, type Order, type Range, type Read, search } from '../../../clients/console/api/records/search.ts'

interface Stored extends Found {
  readonly isMatch: boolean
}

/** Timestamps never decrease within a partition. Missing offsets stand for compacted records. */
const partition = fc.array(fc.record({ gap: fc.nat({ max: 2 }), laterMs: fc.nat({ max: 3 }), isMatch: fc.boolean() }), {
  maxLength: 60
})

function storedIn(parts: readonly { gap: number; laterMs: number; isMatch: boolean }[][]): Stored[][] {
  return parts.map((each, number) => {
    let offset = 0
    let timestamp = 0
    return each.map(({ gap, laterMs, isMatch }) => {
      offset += gap
      timestamp += laterMs
      return { partition: number, offset: offset++, timestamp, isMatch }
    })
  })
}

function reader(stored: readonly (readonly Stored[])[], isStopped: () => boolean) {
  return async (ranges: readonly Range[]): Promise<Read<Stored>[]> =>
    ranges.map(({ partition: number, from, to }) => {
      const all = (stored[number] ?? []).filter(each => each.offset >= from && each.offset < to)
      const read = isStopped() ? all.slice(0, 1) : all
      return {
        partition: number,
        found: read.filter(each => each.isMatch),
        next: read.length < all.length ? (read.at(-1)?.offset ?? from) + 1 : to,
        first: read[0]?.timestamp ?? null,
        last: read.at(-1)?.timestamp ?? null
      }
    })
}

test('a paginated search returns every match once, in timestamp order', async t => {
  await fc.assert(
    fc.property(
      fc.array(partition, { minLength: 1, maxLength: 4 }),
      fc.constantFrom<Order>('newest', 'oldest'),
      fc.integer({ min: 1, max: 20 }),
      fc.iterator(fc.boolean()),
      async (parts, order, limit, stops) => {
        const stored = storedIn(parts)
        const isOver = (): boolean => stops.next().value ?? false
        // Only a search from the oldest record may stop in the middle of a range.
        const read = reader(stored, order === 'oldest' ? isOver : () => false)
        let rest: readonly Range[] = stored.map((each, number) => {
          return { partition: number, from: 0, to: (each.at(-1)?.offset ?? -1) + 1 }
        })
        const found: Stored[] = []
        let block = 4
        for (let turn = 0; rest.some(each => each.from < each.to); turn++) {
          if (turn > 5000) throw new Error('the search does not end')
          const page = await search(rest, { order, limit, read, isTimeUp: isOver, block })
          if (page.found.length > limit) throw new Error('a page is longer than the limit')
          found.push(...page.found)
          rest = []
          if (page.rest.length > 0)
            ({ ranges: rest, block } = parseCursor(cursorText({ ...page, order, ranges: page.rest })))
        }
        const sign = order === 'newest' ? -1 : 1
        const names = (list: readonly Stored[]): string[] => list.map(each => `${each.partition}@${each.offset}`)
        const expected = stored.flat().filter(each => each.isMatch)
        t.strictSame(names(found).sort(), names(expected).sort(), 'each match once')
        const isOrdered = found.every((each, index) => {
          const before = found[index - 1]
          return before === undefined || sign * (each.timestamp - before.timestamp) >= 0
        })
        t.ok(isOrdered, 'ordered by time')
      }
    ),
    { numRuns: 150 }
  )
})

test('a search without a filter reads only a few blocks for its first page', async t => {
  const stored = storedIn([Array.from({ length: 100_000 }, () => ({ gap: 0, laterMs: 1, isMatch: true }))])
  const page = await search([{ partition: 0, from: 0, to: 100_000 }], {
    order: 'newest',
    limit: 50,
    read: reader(stored, () => false),
    isTimeUp: () => false
  })
  t.equal(page.found[0]?.offset, 99_999)
  t.equal(page.found.length, 50)
  t.ok(page.searched < 200, `${page.searched} offsets were read`)
})

test('a search cursor that was not issued by /api is refused', t => {
  for (const text of ['', 'newest', 'newest:1@2-3', 'newest:16:1@2', 'sideways:16:1@2-3', 'newest:16:1@2-3,x']) {
    t.throws(() => parseCursor(text), { code: 'ERR_USAGE' }, text)
  }
  t.end()
})
