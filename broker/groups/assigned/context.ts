// The context that an operation on a group gets from the broker, and the Refusal with which an operation rejects a
// request.
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Uuid } from '../../../protocol/types.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { GroupConfig } from '../../config/group-config.ts'
import type { Persister } from '../../coordination/share-persister.ts'
import type { Now } from '../classic/group.ts'
import type { GroupRecord } from '../state/records.ts'

export interface Topic {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: { readonly length: number }
}

/** The topics of the cluster. */
export interface Topics {
  readonly byName: ReadonlyMap<string, Topic>
  readonly byId: ReadonlyMap<Uuid, Topic>
  /** Whether the topic is deleted, and can still be undeleted. */
  isSoftDeleted(topicId: Uuid): boolean
  /** Whether the topic was undeleted or restored under a name that another topic may have had. */
  hasTakenOverName(topicId: Uuid): boolean
  /** Changes whenever a topic or the number of its partitions may have changed. */
  readonly version: number
  /** Changes whenever a topic or an ACL is created or deleted. */
  readonly namesVersion: number
}

const MESSAGE_MAX = 1_000

/** An operation throws this to refuse its request. The changes that the operation has made are then reverted. */
export class Refusal {
  readonly errorCode: number
  readonly errorMessage: string | null

  constructor(errorCode: number, errorMessage: string | null = null) {
    this.errorCode = errorCode
    // Truncate the message: the message may quote strings from the request, and could then exceed the maximum length of
    // a protocol string.
    this.errorMessage = errorMessage?.slice(0, MESSAGE_MAX) ?? null
  }
}

export function invalid(message: string): Refusal {
  return new Refusal(ErrorCode.INVALID_REQUEST, message)
}

/** The result of an operation. It is a promise only if the response has to wait until records are committed. */
export type Result<T> = T | Refusal | Promise<T | Refusal>

/** Converts a refusal to a response. */
export function responseOf<T>(result: Result<T>, refused: (refusal: Refusal) => T): T | Promise<T> {
  const convert = (each: T | Refusal): T => (each instanceof Refusal ? refused(each) : each)
  return result instanceof Promise ? result.then(convert) : convert(result)
}

export interface Context {
  /** Called before a member that has left or expired is removed. */
  removing(memberId: string): void
  readonly now: Now
  readonly config: GroupConfig
  readonly broker: Pick<BrokerConfig, 'get'>
  readonly topics: Topics
  /** Records to append in the same batch as the operation's own changes, for example committed offsets. */
  readonly records: GroupRecord[]
  /**
   * Jobs to start once the operation's batch is appended. While a job runs, its name is in the group's `runningJobs`.
   */
  readonly jobs: { readonly name: string; readonly work: (job: Job) => Promise<void> }[]
}

/**
 * The handle through which a background job runs operations on its group. The operations are refused if the group has
 * been deleted, or if this broker has lost the leadership.
 */
export interface Job {
  readonly persister: Persister
  /** Runs an operation. Its result is returned when all changes of the group are committed. */
  run<T>(operation: (context: Context) => T): Result<T>
  /** Yields to the event loop. */
  pause(): Promise<void>
}
