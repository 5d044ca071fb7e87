// Examines the brokers after every event, and calls the checkers for everything that has changed. The interfaces in
// this file list everything that the checkers read from a broker.
import { METADATA_TOPIC } from '../../../protocol/constants.ts'
import type { LeaderEpoch, Offset, TopicPartition } from '../../../protocol/types.ts'
import { type ImageParts, Images } from './images.ts'
import { type ClusterImage, checkMembership } from './membership.ts'
import { commitUpTo } from './replicas/commits.ts'
import { checkMoved } from './replicas/directories.ts'
import { checkHighWatermark } from './replicas/high-watermark.ts'
import type { History } from './replicas/history.ts'
import { checkComplete, checkOneLeader } from './replicas/leaders.ts'
import { Ledger, type Life } from './replicas/ledger.ts'
import type { LogView, Mirror, ReadAt } from './replicas/mirror.ts'
import { checkPrefix, checkTruncation } from './replicas/prefix.ts'
import { type QuorumView, Voters } from './voters.ts'

/** The state of one replica, as its broker reports it. */
export interface ReplicaView {
  readonly topicPartition: TopicPartition
  readonly isLeader: boolean
  readonly leaderEpoch: LeaderEpoch
  readonly highWatermark: Offset
  readonly lastStableOffset: Offset
  readonly log: { readonly state: LogView & { readonly options: { readonly directory: string } } }
}

/** One process of a broker. */
export interface Watched extends Life {
  /** All open replicas. */
  replicas(): Iterable<ReplicaView>
  /** The committed metadata, and a number that changes whenever the metadata changes. */
  readonly image: ClusterImage | null
  readonly imageVersion: number
  /** All committed metadata, in a form that can be compared with that of other nodes. */
  imageParts(): ImageParts
  readonly quorum: QuorumView
  readonly readAt: ReadAt
  readonly durableAt: ReadAt
}

/** The state of a replica at the last call of `look`. */
interface Seen {
  readonly ledger: Ledger
  readonly mirror: Mirror
  directory: string
  writtenEnd: Offset
  logEnd: Offset
  durableEnd: Offset
  highWatermark: Offset
  leaderEpoch: LeaderEpoch
  isLeader: boolean
}

export interface WatchOptions {
  readonly nodeIds: readonly number[]
  readonly history: History
  /** Topics written by model producers. */
  readonly topics: ReadonlySet<string>
  /** Topics whose replicas may differ, because compaction or retention removes records. The clients of these topics
   *  check the records themselves. */
  readonly unwatched: Pick<ReadonlySet<string>, 'has'>
  /** A committed batch must be synced on this number of disks. */
  readonly copies: number
}

export class Watch {
  readonly ledgers = new Map<string, Ledger>()
  readonly voters: Voters
  /** Listeners that are called with a node's id when the node has appended a voter set as the leader, or has moved a
   *  log. */
  readonly onChange = new Set<(nodeId: number) => void>()
  directoryMoves = 0
  #copies: number
  readonly #images = new Images()
  readonly #o: WatchOptions
  readonly #lives = new Map<number, { life: number; seen: Map<ReplicaView, Seen>; imageVersion: number }>()

  constructor(options: WatchOptions) {
    this.#o = options
    this.#copies = options.copies
    this.voters = new Voters(this.ledger(`${METADATA_TOPIC}-0`))
  }

  ledger(name: string): Ledger {
    const known = this.ledgers.get(name)
    if (known !== undefined) return known
    const topic = name.slice(0, name.lastIndexOf('-'))
    const { nodeIds, topics } = this.#o
    // The ledger does not count copies of the metadata log. voters.ts counts them instead, because only copies
    // on voters count.
    const copies = topic === METADATA_TOPIC ? 0 : this.#copies
    const ledger = new Ledger({ name, topic, copies, nodeIds, isOfWriters: topics.has(topic) })
    this.ledgers.set(name, ledger)
    return ledger
  }

  /** Applies to the batches that are committed from now on. */
  requireCopies(copies: number): void {
    this.#copies = copies
    for (const ledger of this.ledgers.values()) if (ledger.topic !== METADATA_TOPIC) ledger.copies = copies
  }

  /** Called after an event on that node. */
  look(watched: Watched): void {
    let known = this.#lives.get(watched.nodeId)
    if (known === undefined || known.life !== watched.life) {
      known = { life: watched.life, seen: new Map(), imageVersion: -1 }
      this.#lives.set(watched.nodeId, known)
      for (const ledger of this.ledgers.values()) ledger.mirrors.get(watched.nodeId)?.reread()
    }
    const { nodeId, quorum } = watched
    if (this.voters.see(nodeId, quorum) && quorum.votedId === nodeId) this.#changed(nodeId)
    for (const replica of watched.replicas()) {
      let seen = known.seen.get(replica)
      if (seen === undefined) {
        const { topic, partition } = replica.topicPartition
        if (this.#o.unwatched.has(topic)) continue
        seen = this.#firstSeen(`${topic}-${partition}`, replica.log.state.options.directory, watched)
        known.seen.set(replica, seen)
      }
      if (seen.directory !== replica.log.state.options.directory) this.#checkMove(watched, seen, replica)
      if (hasChanged(seen, replica)) this.#check(watched, seen, replica)
    }
    const { image, imageVersion } = watched
    if (image === null || imageVersion === known.imageVersion) return
    known.imageVersion = imageVersion
    checkMembership(image)
    this.#images.check(watched.nodeId, imageVersion, watched.imageParts())
  }

  #firstSeen(name: string, directory: string, { nodeId, durableAt }: Watched): Seen {
    const ledger = this.ledger(name)
    const mirror = ledger.mirrors.get(nodeId) as Mirror
    mirror.durableAt = durableAt
    return {
      ledger,
      mirror,
      directory,
      writtenEnd: -1,
      logEnd: -1,
      durableEnd: -1,
      highWatermark: -1,
      leaderEpoch: -1,
      isLeader: false
    }
  }

  #changed(nodeId: number): void {
    for (const listener of this.onChange) listener(nodeId)
  }

  #checkMove(watched: Watched, seen: Seen, { log }: ReplicaView): void {
    const { mirror } = seen
    const { logStartOffset, localStartOffset = logStartOffset, durableEndOffset, options } = log.state
    const synced = mirror.rows.filter(row => row.base >= localStartOffset && row.last < durableEndOffset)
    seen.directory = options.directory
    mirror.moved(log.state, watched.readAt)
    checkMoved(mirror, synced)
    this.directoryMoves++
    this.#changed(watched.nodeId)
  }

  #check(watched: Watched, seen: Seen, replica: ReplicaView): void {
    const { ledger, mirror } = seen
    const { isLeader, leaderEpoch, highWatermark, lastStableOffset } = replica
    const log = replica.log.state
    const { nodeId, life } = watched
    const voters = ledger.topic === METADATA_TOPIC ? this.voters : null
    mirror.update(log, watched.readAt, gone => checkTruncation(ledger, mirror, gone))
    if (isLeader) {
      if (checkOneLeader(ledger, { nodeId, life }, leaderEpoch)) {
        voters?.checkElected(nodeId)
        // Only the leader of the newest epoch must have all committed batches. A broker may learn late that it was
        // elected in an old epoch. Its log may then lack newer batches, but no follower fetches from that broker.
        if (leaderEpoch === ledger.newestEpoch) checkComplete(ledger, mirror, leaderEpoch)
      }
      checkHighWatermark(ledger, mirror.name, leaderEpoch, {
        highWatermark,
        lastStableOffset,
        logEndOffset: log.logEndOffset
      })
    }
    // The quorum's leader can commit batches and resign within one event: a stopping leader resigns as soon as its
    // shutdown is committed. It is not seen as a leader with that high watermark, but the batches are committed.
    if (isLeader || voters?.wasElected(nodeId, leaderEpoch)) {
      const committed = ledger.rows.length
      commitUpTo(ledger, mirror, highWatermark, this.#o.history)
      for (const row of ledger.rows.slice(committed)) voters?.checkCommitted(nodeId, row)
      ledger.stable.check({ name: mirror.name, epoch: leaderEpoch, rows: mirror.rows }, highWatermark, lastStableOffset)
    }
    checkPrefix(ledger, mirror, highWatermark)
    voters?.checkLog(nodeId, mirror)
    seen.writtenEnd = log.writtenEndOffset
    seen.logEnd = log.logEndOffset
    seen.durableEnd = log.durableEndOffset
    seen.highWatermark = highWatermark
    seen.leaderEpoch = leaderEpoch
    seen.isLeader = isLeader
  }
}

function hasChanged(seen: Seen, { log: { state: log }, isLeader, leaderEpoch, highWatermark }: ReplicaView): boolean {
  return (
    seen.highWatermark !== highWatermark ||
    seen.writtenEnd !== log.writtenEndOffset ||
    seen.durableEnd !== log.durableEndOffset ||
    seen.logEnd !== log.logEndOffset ||
    seen.leaderEpoch !== leaderEpoch ||
    seen.isLeader !== isLeader
  )
}
