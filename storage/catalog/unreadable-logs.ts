// The open logs from which a read has failed. Each of these logs stays open, because other parts of it may be readable.
// The repair is decided in broker/partitions/damaged-logs.ts, which knows the other replicas.
import type { MoldauError } from '../../protocol/failure.ts'

/** Error codes of temporary shortages, which do not indicate a damaged disk. */
const PASSING: ReadonlySet<unknown> = new Set(['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN', 'EINTR', 'EBUSY'])

export class UnreadableLogs {
  readonly #names = new Set<string>()

  /** Logs with a failed read or an invalid batch. */
  get names(): ReadonlySet<string> {
    return this.#names
  }

  note(name: string, { cause }: MoldauError): void {
    if (!PASSING.has((cause as { code?: unknown } | undefined)?.code)) this.#names.add(name)
  }

  /** Called when the log is removed, so that a new log with the same name does not count as unreadable. */
  forget(name: string): void {
    this.#names.delete(name)
  }
}
