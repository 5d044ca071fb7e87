// The logs that may lack acknowledged records, because the journal was missing or damaged after a crash, or because
// a truncation has cut into damaged records. Their names are kept in a file until each has been opened or removed. A
// log with other replicas is opened, and the broker registers as unclean. The only replica of a partition
// stays offline until the operator deletes the file.
import path from 'node:path'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Files } from '../../files/files.ts'
import { linesOf } from '../../files/text-lines.ts'

/** The name does not begin with `moldau`, so that the file is not deleted together with moldau's caches. */
export const SHORT_LOGS_FILE = 'records-may-be-lost.txt'

const HEADING = `# After a crash, the journal of this log directory was missing or damaged,
# or a log had to be truncated in the middle of damaged records.
# The partitions below may lack acknowledged records. Those without another replica stay offline.
# To accept the loss, stop the broker, delete this file, and start the broker.
`

export class ShortLogs {
  readonly #files: Files
  readonly #file: string
  readonly #names: Set<string>
  #isChanged = false
  #writing: Promise<void> = Promise.resolve()

  constructor(files: Files, directory: string) {
    this.#files = files
    this.#file = path.join(directory, SHORT_LOGS_FILE)
    const lines = linesOf(files.readFileSync(this.#file)?.toString('utf8') ?? '')
    this.#names = new Set(lines.filter(line => line !== '' && !line.startsWith('#')))
  }

  get isEmpty(): boolean {
    return this.#names.size === 0
  }

  get file(): string {
    return this.#file
  }

  /** The names are durable when the promise resolves. */
  async add(names: readonly string[]): Promise<void> {
    for (const name of names) this.#names.add(name)
    await this.#write()
  }

  /** Throws ERR_LOG_CORRUPT if the log may lack records. */
  checkComplete(name: string): void {
    if (!this.#names.has(name)) return
    throw new MoldauError(
      'ERR_LOG_CORRUPT',
      `${name}: acknowledged records may be lost with the journal, and there is no other replica; ` +
        `to accept the loss, stop the broker and delete ${this.#file}`
    )
  }

  /** Called when the log was opened or removed. */
  forget(name: string): void {
    if (this.#names.delete(name)) this.#isChanged = true
  }

  /** Removes the forgotten names from the file. The broker must have stored by now that it has to register as
   *  unclean. */
  async save(): Promise<void> {
    if (this.#isChanged) await this.#write()
  }

  /** One write at a time, because they share a temporary file. */
  #write(): Promise<void> {
    const written = this.#writing.then(() => this.#writeNow())
    this.#writing = written.catch(() => {})
    return written
  }

  async #writeNow(): Promise<void> {
    this.#isChanged = false
    const lines = [...this.#names].sort().map(name => `${name}\n`)
    if (lines.length > 0)
      return await this.#files.writeFileAtomically(this.#file, Buffer.from(HEADING + lines.join('')))
    await this.#files.unlink(this.#file)
    await this.#files.syncDirectory(path.dirname(this.#file))
  }
}
