// Tells the controller the log directories of this broker's replicas (AssignReplicasToDirs). One request runs at a
// time, so that the controller gets the reports about a replica in order.
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { assignReplicasToDirs } from '../../../protocol/messages/assign-replicas-to-dirs.ts'
import type { RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'

const REPORTS_PER_REQUEST = 2000
const RETRY_MS = 200
/** While requests keep failing, a warning is logged only once per this many failures. */
const FAILURES_PER_WARNING = 50

export interface DirectoryChannel {
  readonly assignReplicasToDirs: (
    request: RequestDraft<typeof assignReplicasToDirs>
  ) => Promise<ResponseOf<typeof assignReplicasToDirs>>
}

export interface DirectoryReportsOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly logger: Logger
  readonly replication?: { readonly brokerEpoch: () => number }
  readonly directoryChannel?: DirectoryChannel
}

interface Report {
  readonly topicId: Uuid
  readonly index: number
  readonly directory: Uuid
  readonly onAnswer: (() => void)[]
}

export function replicaKey(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`
}

export class DirectoryReports {
  readonly #o: DirectoryReportsOptions
  /** The newest unanswered report about each replica. */
  readonly #reports = new Map<string, Report>()
  #isActive = false
  #isSending = false
  #failures = 0
  #retry: Timer | null = null

  constructor(o: DirectoryReportsOptions) {
    this.#o = o
  }

  /** Called when the broker is registered. Reports wait until then. */
  start(): void {
    this.#isActive = true
    this.#schedule()
  }

  stop(): void {
    this.#isActive = false
    this.#retry?.cancel()
  }

  /** Resolves when the controller has answered this report, or a later one about the same replica. */
  report(topicId: Uuid, index: number, directory: Uuid): Promise<void> {
    const key = replicaKey(topicId, index)
    const onAnswer = this.#reports.get(key)?.onAnswer ?? []
    this.#reports.set(key, { topicId, index, directory, onAnswer })
    this.#schedule()
    return new Promise(resolve => onAnswer.push(resolve))
  }

  #schedule(): void {
    if (!this.#isActive || this.#isSending || this.#reports.size === 0) return
    this.#isSending = true
    this.#o.clock.endOfTurn(() => void this.#send())
  }

  async #send(): Promise<void> {
    const { nodeId, replication, directoryChannel, clock, logger } = this.#o
    if (replication === undefined || directoryChannel === undefined) return
    const sent = [...this.#reports.values()].slice(0, REPORTS_PER_REQUEST)
    const request = { brokerId: nodeId, brokerEpoch: replication.brokerEpoch(), directories: byDirectory(sent) }
    const error = await directoryChannel.assignReplicasToDirs(request).then(
      ({ errorCode }) => (errorCode === ErrorCode.NONE ? null : errorName(errorCode)),
      (failure: Error) => failure.message
    )
    if (!this.#isActive) return
    if (error !== null) {
      if (this.#failures++ % FAILURES_PER_WARNING === 0) logger.warn({ error }, 'directory-assignment-waits')
      this.#retry = clock.after(RETRY_MS, () => void this.#send())
      return
    }
    // A report with a partition-level error is not retried. The error means that the metadata has changed, and the
    // broker checks the replica's directory again when it applies that change.
    for (const report of sent) {
      const key = replicaKey(report.topicId, report.index)
      if (this.#reports.get(key) !== report) continue
      this.#reports.delete(key)
      for (const resolve of report.onAnswer) resolve()
    }
    this.#failures = 0
    this.#isSending = false
    this.#schedule()
  }
}

function byDirectory(reports: readonly Report[]) {
  return [...groupedBy(reports, each => each.directory)].map(([id, inDirectory]) => ({
    id,
    topics: [...groupedBy(inDirectory, each => each.topicId)].map(([topicId, ofTopic]) => ({
      topicId,
      partitions: ofTopic.map(({ index }) => ({ partitionIndex: index }))
    }))
  }))
}
