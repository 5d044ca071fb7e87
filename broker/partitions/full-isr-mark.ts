// Records on disk whether all other replicas of this broker's partitions are in sync.
//
// After an outage, a node on an old snapshot and a node that had failed earlier can form a majority whose metadata still
// counts both as in sync. Only a replica that ran on can tell this from an ordinary power failure: it saw the in-sync
// set shrink. Its own metadata log is no evidence, because the commit point of that log is not stored.
import path from 'node:path'
import { ignoreFailure } from '../../protocol/failure.ts'
import type { BrokerId, TopicPartition } from '../../protocol/types.ts'
import type { Partition } from '../../replication/metadata/partition.ts'
import { partitionName } from '../../storage/catalog/directory/partition-names.ts'
import type { Files } from '../../storage/files/files.ts'

/** The value is the size, 1 or 0, which changes atomically and needs no free space. */
const MARK_FILE = 'moldau-full-isr'

export class FullIsrMark {
  /** The value at the end of the previous process; false if unknown. */
  readonly wasFull: boolean = false
  readonly #files: Files
  readonly #file: string
  readonly #nodeId: BrokerId
  readonly #underReplicated = new Set<string>()
  #stored: boolean
  #isWriting = false

  constructor(files: Files, directory: string, nodeId: BrokerId) {
    this.#files = files
    this.#file = path.join(directory, MARK_FILE)
    this.#nodeId = nodeId
    try {
      this.wasFull = files.sizeOf(this.#file) === 1
    } catch (error) {
      ignoreFailure(error)
    }
    this.#stored = this.wasFull
  }

  update(place: TopicPartition, { replicas, isr }: Pick<Partition, 'replicas' | 'isr'>): void {
    // With fewer replicas, no election compares two logs without this one.
    if (replicas.length < 3) {
      this.forget(place)
      return
    }
    if (replicas.every(id => id === this.#nodeId || isr.includes(id)))
      this.#underReplicated.delete(partitionName(place))
    else this.#underReplicated.add(partitionName(place))
    void this.#store()
  }

  forget(place: TopicPartition): void {
    if (this.#underReplicated.delete(partitionName(place))) void this.#store()
  }

  /** A failure affects only the severity of a report. The logs report a broken disk themselves. */
  async #store(): Promise<void> {
    if (this.#isWriting) return
    this.#isWriting = true
    while (this.#stored !== (this.#underReplicated.size === 0)) {
      this.#stored = !this.#stored
      await this.#write(this.#stored).catch(ignoreFailure)
    }
    this.#isWriting = false
  }

  async #write(isFull: boolean): Promise<void> {
    const fd = this.#files.open(this.#file, 'create')
    try {
      this.#files.ftruncate(fd, Number(isFull))
      await this.#files.fdatasync(fd)
    } finally {
      this.#files.close(fd, true)
    }
  }
}
