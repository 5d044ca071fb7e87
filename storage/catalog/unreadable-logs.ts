// The open logs from which a read has failed. Each of these logs stays open, because other parts of it may be readable.
// The repair is decided in broker/partitions/damaged-logs.ts, which knows the other replicas. A log with a damaged range is
// not among them, because broker/features/repair/ replaces just that range.
import type { MoldauError } from '../../protocol/failure.ts'
import type { TopicPartition } from '../../protocol/types.ts'

/** Error codes of temporary shortages, which do not indicate a damaged disk. */
const PASSING: ReadonlySet<unknown> = new Set(['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN', 'EINTR', 'EBUSY'])

export class UnreadableLogs {
  readonly #names = new Set<string>()
  /** Called for each damaged range that is found. */
  onDamage: (topicPartition: TopicPartition) => void = () => {}
  /** See LogOptions.onGap. */
  onGap: (topicPartition: TopicPartition) => boolean = () => false

  /** Logs with a failed read, or with damage that only a new copy of the whole log can mend. */
  get names(): ReadonlySet<string> {
    return this.#names
  }

  note(name: string, { cause }: MoldauError): void {
    if (!PASSING.has((cause as { code?: unknown } | undefined)?.code)) this.#names.add(name)
  }

  /** For a log that an operator wants to be copied again. */
  add(name: string): void {
    this.#names.add(name)
  }

  /** Called when the log is removed, so that a new log with the same name does not count as unreadable. */
  forget(name: string): void {
    this.#names.delete(name)
  }
}
