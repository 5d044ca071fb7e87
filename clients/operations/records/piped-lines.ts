// Lines from a pipe that may never end. Its backlog, which is all of an ordinary export, can be checked before any line
// is written. A pipe cannot be read again, and its source may have committed, so what is not written is kept.
import { randomUUID } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { within } from '../../cluster/waiting.ts'
import { linesOf } from './lines.ts'
import { Spool } from './repeatable-input.ts'

type Lines = AsyncGenerator<readonly Buffer[], void, undefined>

interface Limits {
  readonly graceMs: number
  readonly bytesPerMs: number
  readonly bytesMax: number
}

/** A source that is slower than this after its first `graceMs` is writing its lines as they occur. */
const BACKLOG: Limits = { graceMs: 2000, bytesPerMs: 4000, bytesMax: 256 * 1024 * 1024 }
/** Read after a failure. A source whose last lines are already in the pipe would not notice that it is closed. */
const REMAINDER: Limits = { graceMs: 500, bytesPerMs: Number.POSITIVE_INFINITY, bytesMax: 512 * 1024 }
const LF = Buffer.from('\n')

export class PipedLines {
  /** The lines of the backlog, as they arrive. The last one may be incomplete. */
  readonly ahead: Lines
  /** All lines, to be read after `ahead`. The signal ends the input, but not the lines that were read before it. */
  readonly lines: Lines = this.#remembered()
  readonly #source: Readable
  readonly #signal: AbortSignal
  readonly #chunks: AsyncIterator<Buffer>
  readonly #backlog = new Spool()
  readonly #batches: Lines
  #next: Promise<IteratorResult<Buffer>> | null = null
  #last = { linesBefore: 0, batch: [] as readonly Buffer[] }
  #isPastBacklog = false
  #hasFailed = false

  constructor(source: Readable, signal: AbortSignal, chunks: AsyncIterable<Buffer>, limits = BACKLOG) {
    this.#source = source
    this.#signal = signal
    this.#chunks = chunks[Symbol.asyncIterator]()
    this.ahead = linesOf(source, signal, this.#backlog.storing(this.#ready(limits)))
    this.#batches = linesOf(source, signal, this.#all())
  }

  /** Closes the pipe, stores what was read after the first `written` lines, and returns a text that says where. */
  async keep(written: number): Promise<string> {
    this.#hasFailed = true
    const { linesBefore, batch } = this.#isPastBacklog ? this.#last : { linesBefore: 0, batch: [] }
    const batches = this.#isPastBacklog ? this.#batches : linesOf(this.#source, this.#signal, this.#all())
    let number = linesBefore
    const unwritten = (lines: readonly Buffer[]): Buffer =>
      Buffer.concat(lines.flatMap(line => (++number > written ? [line, LF] : [])))
    async function* pieces(): AsyncGenerator<Buffer> {
      yield unwritten(batch)
      for await (const lines of batches) yield unwritten(lines)
    }
    const path = join(tmpdir(), `moldau-unwritten-${randomUUID()}.jsonl`)
    const what = `what was read from line ${Math.max(written, linesBefore) + 1} on`
    return await writeFile(path, pieces(), { flag: 'wx', mode: 0o600 }).then(
      () => `${what} is in ${path} (import that file, unless the source delivers it again)`,
      (error: NodeJS.ErrnoException) => `${what} could not all be kept in ${path} (${error.code})`
    )
  }

  async close(): Promise<void> {
    this.#source.destroy()
    await this.#backlog.close()
  }

  /** Leaves `#batches` open when the caller stops. */
  async *#remembered(): Lines {
    for (let result = await this.#batches.next(); !result.done; result = await this.#batches.next()) {
      this.#last = { linesBefore: this.#last.linesBefore + this.#last.batch.length, batch: result.value }
      yield result.value
    }
  }

  async *#all(): AsyncGenerator<Buffer> {
    yield* this.#backlog.chunks()
    while (!this.#hasFailed) {
      const result = await (this.#next ?? this.#chunks.next())
      if (result.done) return
      this.#next = null
      this.#isPastBacklog = true
      yield result.value
    }
    yield* this.#ready(REMAINDER)
    this.#source.destroy()
  }

  /** Only the time spent waiting for the source counts. A failure of the pipe stays in `#next`. */
  async *#ready({ graceMs, bytesPerMs, bytesMax }: Limits): AsyncGenerator<Buffer> {
    for (let bytes = 0, leftMs = graceMs; bytes < bytesMax && leftMs > 0;) {
      const startMs = performance.now()
      this.#next ??= this.#chunks.next()
      const result = await within(leftMs, this.#next).catch(() => undefined)
      if (result === undefined || result.done) return
      this.#next = null
      bytes += result.value.length
      leftMs += result.value.length / bytesPerMs - (performance.now() - startMs)
      yield result.value
    }
  }
}
