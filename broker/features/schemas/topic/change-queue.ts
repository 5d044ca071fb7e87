// The changes that wait on this node. Those that wait together are decided one on top of the other and appended as one
// batch, so that a crowd of starting producers costs few commits.
import type { Clock } from '../../../runtime/clock.ts'
import { RegistryError, storeFailed, TOO_LARGE, timedOut, tooLarge } from '../registry/errors.ts'
import type { Reading } from '../registry/reading.ts'
import type { Change, Entry } from '../registry/records.ts'
import type { Decision } from '../registry/routes/situation.ts'
import type { TopicReader } from './reader.ts'
import { BATCH_BYTES, bytesOf, type TopicWriter } from './writer.ts'

export interface ChangeQueueOptions {
  readonly reader: TopicReader
  readonly writer: TopicWriter
  readonly clock: Clock
  /** Nothing is added to a state with more bytes. */
  readonly bytesMax: number
}

export interface WantedChange {
  /** Decides on the present state of `reading`. */
  readonly decide: () => Decision
  readonly reading: Reading
  readonly deadlineMs: number
}

interface Waiting extends WantedChange {
  readonly resolve: (body: string) => void
  readonly reject: (error: unknown) => void
}

/** The first of the waiting changes. An answer may depend on the changes before it, so all wait for the commit. */
interface Group {
  readonly entries: Entry[]
  readonly answers: (() => void)[]
}

const GROUP_MAX = 200
/** The longer a group takes to decide, the more likely another node appends first. */
const GROUP_MS = 20

export class ChangeQueue {
  readonly #o: ChangeQueueOptions
  #waiting: Waiting[] = []
  #isBusy = false

  constructor(options: ChangeQueueOptions) {
    this.#o = options
  }

  /** Resolves with the body of the response once the change is committed. */
  commit(wanted: WantedChange): Promise<string> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ ...wanted, resolve, reject })
      if (!this.#isBusy) void this.#commitAll()
    })
  }

  async #commitAll(): Promise<void> {
    const { reader, writer } = this.#o
    this.#isBusy = true
    let most = GROUP_MAX
    while (this.#dropOutdated() > 0) {
      const { reading } = reader
      const { entries, answers } = reading.state.tentatively(() => this.#decideGroup(reading, most))
      const deadlineMs = (this.#waiting[answers.length - 1] as Waiting).deadlineMs
      try {
        if (!(await writer.append(reading, entries, deadlineMs))) continue
        for (const answer of answers) answer()
      } catch (error) {
        // Each change may fit into a batch of its own.
        if (error instanceof RegistryError && error.code === TOO_LARGE && answers.length > 1) {
          most = 1
          continue
        }
        for (const each of this.#waiting.slice(0, answers.length)) each.reject(error)
      }
      this.#waiting.splice(0, answers.length)
    }
    this.#isBusy = false
  }

  /** Returns the number of changes that are left. */
  #dropOutdated(): number {
    const { reader, clock } = this.#o
    this.#waiting = this.#waiting.filter(({ reading, deadlineMs, reject }) => {
      if (reading !== reader.reading) reject(storeFailed("The registry's topic was deleted or truncated"))
      else if (clock.monotonicMs() > deadlineMs) reject(timedOut('Too many changes are waiting; try again'))
      else return true
      return false
    })
    return this.#waiting.length
  }

  #decideGroup(reading: Reading, most: number): Group {
    const { clock } = this.#o
    const group: Group = { entries: [], answers: [] }
    const endMs = clock.monotonicMs() + GROUP_MS
    let bytes = 0
    for (const { decide, resolve, reject } of this.#waiting.slice(0, most)) {
      try {
        const { changes, body } = decide()
        this.#checkRoom(reading, changes)
        const entries = reading.entriesFor(changes)
        for (const each of entries) bytes += bytesOf(each)
        if (bytes > BATCH_BYTES && group.answers.length > 0) break
        for (const each of entries) group.entries.push(each)
        for (const each of changes) reading.state.apply(each)
        group.answers.push(() => resolve(body))
      } catch (error) {
        group.answers.push(() => reject(error))
      }
      if (bytes > BATCH_BYTES || clock.monotonicMs() > endMs) break
    }
    return group
  }

  #checkRoom({ state }: Reading, changes: readonly Change[]): void {
    const { bytesMax } = this.#o
    if (state.bytes <= bytesMax || !changes.some(isAddition)) return
    throw tooLarge(`The registry holds more than ${bytesMax} bytes; delete schemas permanently, or enlarge the heap`)
  }
}

function isAddition(change: Change): boolean {
  if (change.kind === 'version') return !change.version.deleted
  return change.kind === 'config' && change.config !== null
}
