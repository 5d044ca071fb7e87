// How far this node knows its metadata log to be committed, also after a restart. It tells this to the node that it
// follows, which may be a single voter on an old disk (replication/quorum/history.ts). The file is a lower bound, and is
// written in the background.

import path from 'node:path'
import { ignoreFailure, isFailure } from '../../../protocol/failure.ts'
import { crc } from '../../../protocol/records/batch.ts'
import type { Offset } from '../../../protocol/types.ts'
import type { MetadataCache } from '../../../replication/metadata/metadata-cache.ts'
import { type CommittedMetadata, UNKNOWN_CHECKSUM } from '../../../replication/quorum/history.ts'
import { isOnlyVoter, type ReplicaKey } from '../../../replication/quorum/voters.ts'
import type { Files } from '../../../storage/files/files.ts'
import type { QuorumLog } from './quorum-log.ts'

const FILE = 'moldau-committed-end'

export interface CommittedEndOptions {
  readonly files: Files
  readonly log: QuorumLog
  readonly cache: MetadataCache
  readonly self: ReplicaKey
  readonly onFailure: (error: unknown) => void
}

/** The controllers are in the file because, after a restart, metadata is applied only when a leader commits it. */
export type StoredEnd = Pick<CommittedMetadata, 'endOffset' | 'controllers'>

const NOTHING: StoredEnd = { endOffset: 0, controllers: [] }

/** The offset is there twice, because a flipped bit must not claim that a record was committed. */
const textOf = ({ endOffset, controllers }: StoredEnd): string =>
  `${[endOffset, endOffset, ...controllers].join(' ')}\n`

/** `directory` is that of the metadata log. A missing or damaged file says nothing. */
export async function readCommittedEnd(files: Files, directory: string): Promise<StoredEnd> {
  const text = (await files.readFile(path.join(directory, FILE)))?.toString() ?? ''
  if (!/^(\d{1,15}) \1(?: \d{1,9})*\n$/.test(text)) return NOTHING
  const [endOffset = 0, , ...controllers] = text.split(' ').map(Number)
  return { endOffset, controllers }
}

/** The CRC of the batch with the last offset before `endOffset`. */
export async function checksumBefore({ log }: QuorumLog, endOffset: Offset): Promise<number> {
  if (endOffset <= log.logStartOffset || endOffset > log.logEndOffset) return UNKNOWN_CHECKSUM
  try {
    const { records } = await log.read(endOffset - 1, { maxBytes: 1, upto: log.logEndOffset, minOneMessage: true })
    return records[0] === undefined ? UNKNOWN_CHECKSUM : crc(records[0], 0)
  } catch (error) {
    if (!isFailure(error)) throw error
    return UNKNOWN_CHECKSUM
  }
}

/** Invariant: `#stored` is not ahead of `#known`, and all records before the end of `#known` are committed. */
export class CommittedEnd {
  /** For this node's requests. It may be behind the high watermark. */
  announced: readonly CommittedMetadata[] = []
  readonly #o: CommittedEndOptions
  #stored: StoredEnd
  #known: StoredEnd
  #state: 'idle' | 'storing' | 'stopped' = 'idle'

  constructor(o: CommittedEndOptions, stored: StoredEnd) {
    this.#o = o
    // A log that has lost its end says nothing about the records that will take these offsets.
    this.#stored = stored.endOffset <= o.log.log.logEndOffset ? stored : NOTHING
    this.#known = this.#stored
    this.#learn(o.cache.endOffset)
  }

  async start(): Promise<void> {
    if (this.#isOfInterest) this.announced = await this.current()
  }

  async current(): Promise<CommittedMetadata[]> {
    const { log, self } = this.#o
    const known = this.#known
    if (known.endOffset === 0) return []
    const set = log.voters.at(known.endOffset)
    // A single voter names itself, or another single voter would take it for its own observer.
    const areKnown = set.kraftVersion === 1 || isOnlyVoter(set, self)
    const voters = areKnown ? set.voters.map(each => each.nodeId) : []
    return [{ ...known, voters, checksum: await checksumBefore(log, known.endOffset) }]
  }

  /** Called when the cache has the records before `endOffset`. */
  advance(endOffset: Offset): void {
    this.#learn(endOffset)
    if (this.#state === 'idle' && this.#isDue) this.#store().catch(this.#o.onFailure)
  }

  /** A leader that several voters have elected can make this node truncate, if most of them have lost records. */
  truncated(logEndOffset: Offset): void {
    if (logEndOffset >= this.#known.endOffset) return
    this.#known = NOTHING
    this.#stored = NOTHING
    this.announced = []
  }

  stop(): void {
    this.#state = 'stopped'
  }

  #learn(endOffset: Offset): void {
    if (endOffset > this.#known.endOffset)
      this.#known = { endOffset, controllers: [...this.#o.cache.image.controllers.keys()] }
  }

  /** False on the only voter, and among several static voters, none of which can ever have led alone. */
  get #isOfInterest(): boolean {
    const { log, self } = this.#o
    const set = log.voters.at(this.#known.endOffset)
    return !isOnlyVoter(set, self) && (set.kraftVersion === 1 || set.voters.length <= 1)
  }

  /** Among several voters, any offset after their last change is missing from all copies of a single voter. */
  get #isDue(): boolean {
    if (!this.#isOfInterest) return false
    const { endOffset, controllers } = this.#known
    const set = this.#o.log.voters.at(endOffset)
    const hasNewController = controllers.some(id => !this.#stored.controllers.includes(id))
    return (
      hasNewController ||
      this.#stored.endOffset < (set.voters.length > 1 ? Math.min(set.endOffset, endOffset) : endOffset)
    )
  }

  async #store(): Promise<void> {
    const { files, log } = this.#o
    this.#state = 'storing'
    while (this.#state === 'storing' && this.#isDue) {
      this.#stored = this.#known
      const bytes = Buffer.from(textOf(this.#stored))
      this.announced = await this.current()
      // The log reports a failing disk.
      await files.writeFileAtomically(path.join(log.directory, FILE), bytes).catch(ignoreFailure)
    }
    if (this.#state === 'storing') this.#state = 'idle'
  }
}
