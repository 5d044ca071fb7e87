// Snapshots of the metadata log (KIP-630): `<offset>-<epoch>.checkpoint` files in the log's directory. The log may only
// begin at an offset that a valid snapshot covers. The two newest snapshots are kept, together with all log records
// that the older snapshot does not cover. A damaged snapshot is renamed at once, so that it is not found again.

import path from 'node:path'
import { isFailure, MoldauError } from '../../../protocol/failure.ts'
import type { Offset } from '../../../protocol/types.ts'
import {
  checkSnapshot,
  parseSnapshotName,
  type SnapshotId,
  snapshotBatches,
  snapshotName,
  snapshotRecords,
  snapshotVoters
} from '../../../replication/metadata/batches.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import type { MetadataRecord } from '../../../replication/metadata/records.ts'
import type { Voter } from '../../../replication/quorum/voters.ts'
import type { Files } from '../../../storage/files/files.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'

export interface LoadedSnapshot extends SnapshotId {
  readonly records: readonly MetadataRecord[]
  /** Null at kraft.version 0. */
  readonly voters: readonly Voter[] | null
  readonly sizeInBytes: number
}

/** The snapshot that `format` writes to a new directory. It covers no offsets: its records are written to the log when
 *  the cluster starts. */
const FORMATTED: SnapshotId = { endOffset: 0, epoch: 0 }

export class MetadataSnapshots {
  readonly #files: Files
  readonly #directory: string
  readonly #logger: Logger
  /** All snapshots on the disk except the damaged ones, newest first. */
  #ids: readonly SnapshotId[] = []
  #onDamaged: () => void = () => {}
  /** Checks in progress, by snapshot name. A check needs memory for the whole snapshot, so all requests for one
   *  snapshot share a check. */
  readonly #checks = new Map<string, Promise<boolean>>()

  constructor(files: Files, directory: string, logger: Logger) {
    this.#files = files
    this.#directory = directory
    this.#logger = logger
  }

  /** The newest valid snapshot; null if there is none. A damaged snapshot is skipped if the log still contains the
   *  records that the snapshot covers. */
  async newest(logStartOffset: Offset): Promise<LoadedSnapshot | null> {
    this.#ids = await this.#list()
    for (const id of this.#ids) {
      const name = snapshotName(id)
      // An older snapshot cannot be used, because the log no longer contains the records that follow that snapshot.
      if (id.endOffset < logStartOffset) break
      const bytes = await this.#files.readFile(path.join(this.#directory, name))
      if (bytes === null) continue
      try {
        return {
          ...id,
          records: snapshotRecords(bytes, name),
          voters: snapshotVoters(bytes),
          sizeInBytes: bytes.length
        }
      } catch (error) {
        if (!isFailure(error) || isFailure(error, 'ERR_WRONG_DIRECTORY')) throw error
        await this.#quarantine(id, error)
      }
    }
    if (logStartOffset === 0) return null
    throw new MoldauError(
      'ERR_LOG_CORRUPT',
      `${this.#directory}: the metadata log begins at offset ${logStartOffset}, and no complete snapshot covers the records before it`
    )
  }

  /** Writes the image in pieces, so that other work continues, and then deletes all but the two newest snapshots.
   *  Returns the first offset that the log still has to contain. */
  async write(
    image: MetadataImage,
    id: SnapshotId,
    header: Pick<LoadedSnapshot, 'voters'> & { readonly lastContainedLogTimestamp: number },
    clock: Clock
  ): Promise<Offset> {
    const pieces: Buffer[] = []
    const { epoch } = id
    for (const piece of snapshotBatches(image.records(), { ...header, epoch, nowMs: clock.nowMs() })) {
      pieces.push(piece)
      await new Promise<void>(resolve => clock.endOfTurn(resolve))
    }
    await this.keep(id, Buffer.concat(pieces))
    await this.#dropBut(2)
    return this.#ids[1]?.endOffset ?? 0
  }

  /** Stores a complete snapshot, created by this node or fetched from the leader. The snapshot is durable when the
   *  promise resolves. */
  async keep(id: SnapshotId, bytes: Uint8Array): Promise<void> {
    await this.#files.writeFileAtomically(this.#file(id), bytes)
    this.#ids = await this.#list()
  }

  /** Called when the log begins at the newest snapshot. The older snapshots are not needed any more. */
  dropOlder(): Promise<void> {
    return this.#dropBut(1)
  }

  get latest(): SnapshotId | undefined {
    return this.#ids[0]
  }

  get earliest(): SnapshotId | undefined {
    return this.#ids.at(-1)
  }

  /** `listener` is called when a snapshot or the log is found to be damaged, so that a new snapshot can be written. */
  onDamaged(listener: () => void): void {
    this.#onDamaged = listener
  }

  /** Returns a snapshot that can replace the unreadable, committed record at `offset`. If there is none, asks for one. */
  covering(offset: Offset): SnapshotId | null {
    const { latest } = this
    if (latest && latest.endOffset > offset) return latest
    this.#onDamaged()
    return null
  }

  /** Returns null if this snapshot does not exist any more. */
  sizeOf(id: SnapshotId): number | null {
    return this.#known(id) ? this.#files.sizeOf(this.#file(id)) : null
  }

  /** Reads and checks the whole snapshot. A damaged snapshot is renamed and not used again. */
  isSound(id: SnapshotId): Promise<boolean> {
    const name = snapshotName(id)
    const check = this.#checks.get(name) ?? this.#check(id, name).finally(() => this.#checks.delete(name))
    this.#checks.set(name, check)
    return check
  }

  /** Reads a part of a snapshot. Returns fewer than `maxBytes` only at the end of the snapshot. */
  async read(id: SnapshotId, position: number, maxBytes: number): Promise<Buffer> {
    const fd = this.#files.open(this.#file(id), 'read')
    try {
      const buffer = Buffer.allocUnsafe(maxBytes)
      return buffer.subarray(0, await this.#files.read(fd, buffer, position))
    } finally {
      this.#files.close(fd)
    }
  }

  async #check(id: SnapshotId, name: string): Promise<boolean> {
    const known = this.#known(id)
    if (!known) return false
    try {
      const bytes = await this.#files.readFile(this.#file(id))
      if (bytes !== null) checkSnapshot(bytes, name)
      return bytes !== null
    } catch (error) {
      if (!isFailure(error)) throw error
      await this.#quarantine(known, error)
      this.#onDamaged()
      return false
    }
  }

  #known({ endOffset, epoch }: SnapshotId): SnapshotId | undefined {
    return this.#ids.find(one => one.endOffset === endOffset && one.epoch === epoch)
  }

  async #quarantine(id: SnapshotId, error: MoldauError): Promise<void> {
    if (!this.#ids.includes(id)) return
    this.#ids = this.#ids.filter(one => one !== id)
    const file = this.#file(id)
    this.#logger.warn({ file, err: error }, 'metadata-snapshot-damaged')
    this.#files.rename(file, `${file}.damaged`)
    await this.#files.syncDirectory(this.#directory)
  }

  async #dropBut(count: number): Promise<void> {
    const dropped = this.#ids.slice(count)
    this.#ids = this.#ids.slice(0, count)
    for (const one of [...dropped, FORMATTED]) await this.#files.unlink(this.#file(one))
  }

  #file(id: SnapshotId): string {
    return path.join(this.#directory, snapshotName(id))
  }

  /** Newest first. */
  async #list(): Promise<SnapshotId[]> {
    const found = (await this.#files.readdir(this.#directory)).map(parseSnapshotName)
    const ids = found.filter(id => id !== null).filter(({ endOffset }) => endOffset > FORMATTED.endOffset)
    return ids.sort((left, right) => right.endOffset - left.endOffset || right.epoch - left.epoch)
  }
}
