// New records of a topic for the console's live views. All views with the same caller and query share one feed, so
// opening more pages adds no load on the broker. A feed reads the newest records at most once a second. If a topic
// grows faster than a page can show, the feed skips records and reports how many it has skipped.
import type { Offset } from '../../../../protocol/types.ts'
import { pause } from '../../../pause.ts'
import type { Remote } from '../../../remote/remote.ts'
import type { RecordDecoder } from '../../../schemas/decoder.ts'
import type { RecordPage, RecordView } from '../../contract/contract.ts'
import { boundsFor, isNarrowed, notesOf, readRanges, type Selection, type Wanted, wantedBy } from './records.ts'

export interface LiveQuery extends Selection {
  readonly topic: string
  readonly cursor?: string
}

interface Tick {
  readonly number: number
  readonly records: readonly RecordView[]
  /** Records that were left out since the feed began. */
  readonly skipped: number
}

const INTERVAL_MS = 1000
/** The maximum number of records that one read returns. */
const LIMIT = 200
/** With a filter, one read searches this many offsets of each partition. */
const SEARCHED = 5000
/** A view starts with about this many older records, so that the view of a quiet topic is not empty. */
const OLDER = 10
const TICKS_MAX = 10
const FEEDS_MAX = 50
const CURSOR = /^live:(\d+):(\d+):(\d+)$/

export class LiveFeeds {
  readonly #feeds = new Map<string, Feed>()

  async next(remote: Remote, decoder: RecordDecoder, query: LiveQuery): Promise<RecordPage> {
    const { cursor, ...question } = query
    const key = JSON.stringify(question)
    const wanted = this.#feeds.get(key)?.wanted ?? (await wantedBy(remote, decoder, query.topic, question))
    const feed = this.#feeds.get(key) ?? new Feed(question, wanted)
    // Moves the feed to the end of the map, so that the least recently used feed is evicted first.
    this.#feeds.delete(key)
    this.#feeds.set(key, feed)
    const [oldest] = this.#feeds.keys()
    if (this.#feeds.size > FEEDS_MAX && oldest !== undefined) this.#feeds.delete(oldest)
    return await feed.after(remote, cursor)
  }
}

class Feed {
  readonly #question: Omit<LiveQuery, 'cursor'>
  readonly wanted: Wanted
  /** Included in every cursor, so that a cursor from an earlier feed can be detected. */
  readonly #id = Date.now()
  readonly #ticks: Tick[] = []
  /** The next offset to read, by partition. */
  #next: ReadonlyMap<number, Offset> | null = null
  #reading: Promise<Tick> | null = null
  #readMs = Number.NEGATIVE_INFINITY

  constructor(question: Omit<LiveQuery, 'cursor'>, wanted: Wanted) {
    this.#question = question
    this.wanted = wanted
  }

  async after(remote: Remote, cursor: string | undefined): Promise<RecordPage> {
    const [, id, number, skipped] = CURSOR.exec(cursor ?? '') ?? []
    const isKnown = Number(id) === this.#id
    const seen = isKnown ? Number(number) : 0
    // If the feed's last read is stale, a new view makes the feed read again. Otherwise the view would count all
    // records since the stale read as new arrivals. A known view does so a little later, so that a caller who has lost
    // the permission to read gets no stored records.
    const isStale = performance.now() - this.#readMs > (isKnown ? 2 : 1) * INTERVAL_MS
    if (isStale || (this.#ticks.at(-1)?.number ?? 0) <= seen) {
      this.#reading ??= this.#read(remote).finally(() => {
        this.#reading = null
      })
      await this.#reading
    }
    const last = this.#ticks.at(-1)!
    const records = this.#ticks.filter(each => each.number > seen).flatMap(each => each.records)
    return {
      records: records.slice(-LIMIT),
      cursor: `live:${this.#id}:${last.number}:${last.skipped}`,
      searched: records.length,
      left: 0,
      ...notesOf(this.wanted.filter),
      skipped: isKnown ? last.skipped - Number(skipped) + Math.max(0, records.length - LIMIT) : 0
    }
  }

  async #read(remote: Remote): Promise<Tick> {
    const restMs = this.#readMs + INTERVAL_MS - performance.now()
    if (restMs > 0) await pause(restMs)
    this.#readMs = performance.now()
    const { topic, partitions } = this.#question
    const bounds = await boundsFor(remote, topic, partitions)
    const share = (total: number): number => Math.ceil(total / bounds.length)
    const most = isNarrowed(this.#question) ? SEARCHED : share(LIMIT)
    let skipped = this.#ticks.at(-1)?.skipped ?? 0
    const ranges = bounds.map(({ partition, start, end }) => {
      const wanted = Math.max(start, this.#next?.get(partition) ?? end - share(OLDER))
      const from = Math.max(wanted, end - most)
      skipped += Math.max(0, from - wanted)
      return { partition, from, to: end }
    })
    const unread = ranges.filter(each => each.from < each.to)
    const found = await readRanges(remote, topic, unread, this.wanted, () => false)
    const records = found.flatMap(each => each.found).sort((a, b) => a.timestamp - b.timestamp)
    this.#next = new Map(bounds.map(each => [each.partition, each.end]))
    const tick = { number: (this.#ticks.at(-1)?.number ?? 0) + 1, records, skipped }
    this.#ticks.push(tick)
    if (this.#ticks.length > TICKS_MAX) this.#ticks.shift()
    return tick
  }
}
