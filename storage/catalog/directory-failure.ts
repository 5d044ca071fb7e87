// Handles the failure of a log directory. The first failed write or sync takes the directory offline until the broker
// is restarted. If a sync has failed, the affected log is first marked as suspect (directory/suspects.ts). Then the failure is
// logged, and `onOffline` is called once. A shortage of file descriptors does not count as a disk failure: the affected
// operation is refused or retried later.
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import type { TopicPartition } from '../../protocol/types.ts'
import { isOutOfSpace } from '../files/files.ts'
import type { LogFailure } from '../log/state/options.ts'
import type { CatalogOptions } from './catalog-options.ts'
import { partitionName } from './directory/partition-names.ts'
import type { Suspects } from './directory/suspects.ts'

export interface DirectoryFailureOptions extends Pick<CatalogOptions, 'onEvent' | 'onOffline'> {
  readonly directory: string
  readonly suspects: Suspects
}

export class DirectoryFailure {
  readonly #o: DirectoryFailureOptions
  #error: MoldauError | null = null
  /** One promise for each failed log. It resolves when the failure is handled: the log is marked as suspect if its sync
   *  failed, and the event is logged. */
  readonly #ofLogs: Promise<void>[] = []

  constructor(o: DirectoryFailureOptions) {
    this.#o = o
  }

  /** Why the directory is offline; null while it is online. */
  get error(): MoldauError | null {
    return this.#error
  }

  ofLog(topicPartition: TopicPartition, failure: LogFailure): void {
    this.#ofLogs.push(this.#ofLog(topicPartition, failure))
  }

  async #ofLog(topicPartition: TopicPartition, { error, operation, durableEndOffset }: LogFailure): Promise<void> {
    const suspect = { ...topicPartition, durableEndOffset, reason: error.message }
    const isMarked = operation !== 'sync' || (await this.#o.suspects.mark(suspect))
    await this.lose(error, { partition: partitionName(topicPartition), operation, durableEndOffset, isMarked })
  }

  /** Handles the failure of a periodic task. A shortage of file descriptors or of space is only logged, because the
   *  task runs again later. */
  async ofWork(error: unknown): Promise<void> {
    if (isFailure(error, 'ERR_TOO_MANY_FILES')) this.#o.onEvent('warn', 'too-many-open-files', { err: error })
    else if (isOutOfSpace(error)) this.#o.onEvent('warn', 'checkpoint-postponed', { err: error })
    else await this.lose(asFailure(error))
  }

  async lose(error: MoldauError, data: object = {}): Promise<void> {
    if (this.#error !== null) return
    this.#error = error
    await this.#o.suspects.marked()
    this.#o.onEvent('error', 'log-directory-offline', { directory: this.#o.directory, ...data, err: error })
    this.#o.onOffline(error)
  }

  /** Resolves when all logs with a failed sync are marked as suspect on disk. The process must not exit before that. */
  async settled(): Promise<void> {
    await Promise.all(this.#ofLogs)
  }
}

export function asFailure(error: unknown): MoldauError {
  return isFailure(error) ? error : new MoldauError('ERR_STORAGE', String(error), { cause: error })
}
