// Checks the changes that the simulated administrator (models/operator.ts) makes to the topics that it has created.
// Every successful change is in the final metadata, and every error code is one that can be expected. If a request gets
// no response, the state of its topic is unknown.
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { demand } from '../world/violation.ts'

export interface OwnTopic {
  readonly isThere: boolean
  readonly minInsyncReplicas?: string
}

/** Error codes that the faults of a run can cause. */
const KNOWN = new Set<number>([
  ErrorCode.NONE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.TOPIC_ALREADY_EXISTS,
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE,
  ErrorCode.ELECTION_NOT_NEEDED,
  ErrorCode.NO_REASSIGNMENT_IN_PROGRESS,
  ErrorCode.BROKER_NOT_AVAILABLE,
  // The response if the disk of the active controller has failed.
  ErrorCode.KAFKA_STORAGE_ERROR
])

export function checkOperation(api: string, errorCode: number, alsoExpected: readonly number[] = []): void {
  demand(
    KNOWN.has(errorCode) || alsoExpected.includes(errorCode),
    'operations',
    () => `${api} was answered with ${errorName(errorCode)}`
  )
}

export class Operations {
  /** The expected state of each topic, by name. Null if the state is unknown. */
  readonly #topics = new Map<string, OwnTopic | null>()

  /** Called before a request. A topic that no earlier request has named is recorded as not existing. */
  begin(name: string): void {
    if (!this.#topics.has(name)) this.#topics.set(name, { isThere: false })
  }

  /** Called after a request. `errorCode` is undefined if there was no response. After anything but success, the state
   *  of the topic is unknown. */
  end(name: string, errorCode: number | undefined, change: (known: OwnTopic) => OwnTopic): void {
    const known = this.#topics.get(name)
    if (known === undefined || known === null) return
    this.#topics.set(name, errorCode === ErrorCode.NONE ? change(known) : null)
  }

  /** Compares the expected state with the final metadata. `settingsOf` returns a topic's settings, or null if the topic
   *  does not exist. */
  check(settingsOf: (name: string) => ReadonlyMap<string, string> | null): void {
    for (const [name, topic] of this.#topics) {
      if (topic === null) continue
      const settings = settingsOf(name)
      const { isThere, minInsyncReplicas } = topic
      demand(
        isThere === (settings !== null),
        'operations',
        () => `${name} was ${isThere ? 'created, but does not exist' : 'deleted, but still exists'}`
      )
      const value = settings?.get('min.insync.replicas')
      demand(
        !isThere || minInsyncReplicas === undefined || value === minInsyncReplicas,
        'operations',
        () => `${name}: min.insync.replicas was set to ${minInsyncReplicas} and is ${value}`
      )
    }
  }
}
