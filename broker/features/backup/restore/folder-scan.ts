// Reads the folder of one partition for a restore: once for the runs of its segments, and again for the segments of the
// chosen chain, unless the snapshot's lists can stay.
import type { RemoteLog, RemoteSegment } from '../../../../protocol/cluster/remote-log.ts'
import type { LeaderEpoch, Offset } from '../../../../protocol/types.ts'
import type { Limiter } from '../../../../storage/files/limiter.ts'
import { damaged } from '../../../../storage/remote/documents.ts'
import { type Comparison, compareWithListing, isInUnreadable, type Place } from '../../../../storage/remote/listings.ts'
import type { Job } from '../jobs.ts'
import type { Bounds } from '../stored/cluster.ts'
import { isUsable, wholeSegments } from './chain.ts'
import { ChainFilter, type Origin, type Run, type RunRules, Runs } from './runs.ts'

/** More than an entry names outside of its lists, so that a restore has those without another listing. */
const SINGLE_SEGMENTS = 16

export interface ScanOptions extends Place, Pick<RunRules, 'hasExpired'> {
  readonly job: Job
  readonly limiter: Limiter
  /** The snapshot's. */
  readonly entry: RemoteLog
  readonly bounds: Bounds
  /** Whether a segment counts although the entry does not name it. */
  isLater(segment: RemoteSegment): boolean
  isDoubtful(later: RemoteSegment): Promise<boolean>
}

export interface Scanned {
  readonly runs: readonly Run[]
  /** The highest among all objects. */
  readonly sequence: number
  /** The highest among the segments that count. */
  readonly uploaderEpoch: LeaderEpoch
  readonly areListsReadable: boolean
}

type Pages = AsyncIterable<readonly RemoteSegment[]>

export class FolderScan {
  /** The ids of the segments that no chain may have. */
  readonly excluded = new Set<string>()
  readonly #o: ScanOptions

  constructor(o: ScanOptions) {
    this.#o = o
  }

  findRuns(): Promise<Scanned> {
    const { bounds, hasExpired, job } = this.#o
    return this.#compare(0, async comparisons => {
      // Each listing doubles the number of damaged segments that can be passed over without another one.
      const singleSegments = SINGLE_SEGMENTS + this.excluded.size
      const runs = new Runs({ startOffset: bounds[1], hasExpired, singleSegments })
      const found = { runs: runs.all, sequence: 0, uploaderEpoch: 0, areListsReadable: true }
      for await (const comparison of comparisons) {
        job.check()
        found.areListsReadable = comparison.unreadable.length === 0
        for (const { sequence } of comparison.objects) found.sequence = Math.max(found.sequence, sequence)
        for (const [segment, origin] of this.#candidatesIn(comparison)) {
          found.uploaderEpoch = Math.max(found.uploaderEpoch, segment.uploaderEpoch)
          if (!this.#isUsable(segment)) continue
          runs.add(segment, origin === 'later' && (await this.#o.isDoubtful(segment)) ? 'doubtful' : origin)
        }
      }
      return found
    })
  }

  /** Gives `work` the segments of a chain from the offset `from` on. It may be called twice, as by `compareWithListing`. */
  withSegmentsOf<T>(chain: readonly Run[], from: Offset, work: (pages: Pages) => Promise<T>): Promise<T> {
    const wanted = chain.filter(each => each.last.endOffset > from)
    if (wanted.every(each => each.count === 1)) return work(onePage(wanted.map(each => each.first)))
    return this.#compare(Math.max(from, wanted[0]!.first.baseOffset), comparisons =>
      work(this.#pagesOfChain(new ChainFilter(chain, from), comparisons))
    )
  }

  #compare<T>(from: Offset, work: (comparisons: AsyncIterable<Comparison>) => Promise<T>): Promise<T> {
    return this.#o.limiter.run(() => compareWithListing(this.#o, this.#o.entry, from, work))
  }

  async *#pagesOfChain(filter: ChainFilter, comparisons: AsyncIterable<Comparison>): Pages {
    const { store, folder, job } = this.#o
    for await (const comparison of comparisons) {
      job.check()
      const segments = this.#candidatesIn(comparison).map(([segment]) => segment)
      const taken = segments.filter(each => this.#isUsable(each) && filter.takes(each))
      if (taken.length > 0) yield taken
      if (filter.missingOffset === null) return
    }
    throw damaged(store, folder, `has lost the segment at offset ${filter.missingOffset} during the restore`)
  }

  #isUsable(segment: RemoteSegment): boolean {
    return isUsable(segment, this.#o.bounds) && !this.excluded.has(segment.id)
  }

  /** In the place of a list that cannot be read, every older segment in its range counts. */
  #candidatesIn({ segments, objects, unreadable }: Comparison): [RemoteSegment, Origin][] {
    // Unlike a name, a row of a list has the time bounds.
    const named = new Map(segments.map(each => [each.id, each]))
    const candidates: [RemoteSegment, Origin][] = []
    for (const listed of wholeSegments(objects)) {
      const segment = named.get(listed.id)
      if (segment !== undefined || isInUnreadable(unreadable, listed)) candidates.push([segment ?? listed, 'named'])
      else if (this.#o.isLater(listed)) candidates.push([listed, 'later'])
    }
    return candidates
  }
}

async function* onePage(segments: readonly RemoteSegment[]): Pages {
  if (segments.length > 0) yield segments
}
