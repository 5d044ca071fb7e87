// The iterator that `kafka.replay()` returns. It is not a generator, because a generator cannot be closed while it waits.
import type {
  MissingRange,
  Replay,
  ReplayBatch,
  ReplayMessage,
  ReplayPosition,
  ReplayProgress
} from '../replay-types.ts'
import type { Turn } from './order.ts'
import { formatPosition } from './position.ts'
import type { Settings } from './settings.ts'
import { type ClientParts, Source } from './source.ts'

type Result = IteratorResult<ReplayMessage | ReplayBatch, undefined>

export class ReplayIterator implements Replay<ReplayMessage | ReplayBatch> {
  readonly #settings: Settings
  readonly #source: Source
  /** The calls of `next` that wait for a message. Several loops can share one replay. */
  readonly #waiting: ((result: Result | Promise<Result>) => void)[] = []
  #turn: Turn | undefined
  #messages = 0
  #closed: Promise<void> | undefined
  #failure: { error: unknown } | undefined

  constructor(parts: ClientParts, settings: Settings) {
    this.#settings = settings
    this.#source = new Source(parts, settings, this.#fail)
    if (settings.signal?.aborted) this.#abort()
    else settings.signal?.addEventListener('abort', this.#abort)
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  next(): Promise<Result> {
    if (this.#closed !== undefined) return this.#end()
    if (this.#turn?.count && this.#waiting.length === 0 && !this.#source.mustYield())
      return Promise.resolve(this.#take(this.#turn))
    return new Promise(resolve => {
      if (this.#waiting.push(resolve) === 1) this.#load()
    })
  }

  async return(): Promise<Result> {
    this.#close()
    await this.#closed
    return { done: true, value: undefined }
  }

  get position(): ReplayPosition | undefined {
    const { resumed, times } = this.#settings
    const { hasRange, readers, topicIds, partitionCounts } = this.#source
    if (!hasRange && resumed === undefined) return undefined
    const partitions = new Map(resumed?.partitions)
    for (const [key, { buffer, coverage, leaderEpoch }] of readers)
      partitions.set(key, { ...coverage, leaderEpoch, topic: buffer.topic, partition: buffer.partition })
    return formatPosition({ partitions, since: times.since, topicIds, partitionCounts })
  }

  get progress(): ReplayProgress {
    let done = 0
    let total = 0
    for (const { from, offset, end } of this.#source.readers.values()) {
      done += offset - from
      total += end - from
    }
    const fraction = total > 0 ? done / total : Number(this.#source.hasRange)
    return { messages: this.#messages, done, total, fraction }
  }

  get missing(): readonly MissingRange[] {
    return this.#source.missing
  }

  #load(): void {
    this.#source.next(this.#turn).then(this.#deliver, this.#fail)
  }

  readonly #deliver = (turn: Turn | undefined): void => {
    this.#turn = turn
    if (turn === undefined) this.#close()
    while (turn?.count && this.#waiting.length > 0) this.#waiting.shift()!(this.#take(turn))
    if (this.#waiting.length > 0) this.#load()
  }

  #take(turn: Turn): Result {
    const { reader } = turn
    const { topic, partition } = reader.buffer
    const length = this.#settings.batches ? turn.count : 1
    turn.count -= length
    this.#messages += length
    if (!this.#settings.batches) return { done: false, value: { topic, partition, message: reader.take() } }
    return { done: false, value: { topic, partition, messages: Array.from({ length }, () => reader.take()) } }
  }

  readonly #abort = (): void => this.#fail(this.#settings.signal!.reason)

  readonly #fail = (error: unknown): void => {
    if (this.#closed === undefined) this.#failure = { error }
    this.#close()
  }

  #close(): void {
    this.#settings.signal?.removeEventListener('abort', this.#abort)
    this.#closed ??= this.#source.close()
    for (const resolve of this.#waiting.splice(0)) resolve(this.#end())
  }

  /** A failure is thrown to every caller, so that none takes an incomplete range for a complete one. */
  async #end(): Promise<Result> {
    await this.#closed
    if (this.#failure !== undefined) throw this.#failure.error
    return { done: true, value: undefined }
  }
}
