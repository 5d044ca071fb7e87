// Helpers for guards, which authorize requests. A guard runs in place of a handler: it refuses what the caller may not
// do, and passes the allowed parts of the request to the handler. A guard refers to permissions only by key. The keys are
// those of `permissions` in the definition of the API, so that field alone defines which permissions are needed.
import { CLUSTER_NAME, type Operation, type ResourceKind } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { Uuid } from '../../../protocol/types.ts'
import { refused } from '../../../replication/controller/decision.ts'
import type { TopicRefusal } from '../../fetch/read.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Answer, Refuse } from './answer.ts'
import type { Services } from './services.ts'

export interface Permission {
  readonly operation: Operation
  readonly kind: ResourceKind
  /** For the documentation: when the permission is needed, or what it is needed for. Empty if it is always needed. */
  readonly note: string
}

export function on(kind: ResourceKind, operation: Operation, note = ''): Permission {
  return { kind, operation, note }
}

/** The part of a handler that a check uses. */
export interface Guarded<A extends Api, Key extends string> {
  readonly api: A
  /** The permissions that the API needs (KafkaApis.scala, ControllerApis.scala). Empty if it needs none. */
  readonly permissions: Readonly<Record<Key, Permission>>
  /**
   * Creates the response to a refused request. Null if the API's response has a top-level error code and needs nothing
   * else.
   */
  readonly refuse: Refuse<A> | null
  /** If the result is null, nothing is sent (Produce with acks=0). Dispatch converts a thrown MoldauError into an error
   *  code. Only the guards of Fetch, ShareFetch and ShareAcknowledge pass `topicRefusal`. */
  handle(request: RequestOf<A>, context: RequestContext, services: Services, topicRefusal?: TopicRefusal): Answer<A>
}

export type Guard<A extends Api, Key extends string> = (request: RequestOf<A>, check: Check<A, Key>) => Answer<A>

const ERROR_OF: Readonly<Record<ResourceKind, number>> = {
  TOPIC: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  GROUP: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  CLUSTER: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  TRANSACTIONAL_ID: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  DELEGATION_TOKEN: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  USER: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED
}

/** The authorization of one request. */
export class Check<A extends Api, Key extends string> {
  readonly context: RequestContext
  readonly services: Services
  readonly #handler: Guarded<A, Key>
  readonly #permissions: Readonly<Record<Key, Permission>>

  constructor(handler: Guarded<A, Key>, context: RequestContext, services: Services) {
    this.context = context
    this.services = services
    this.#handler = handler
    this.#permissions = handler.permissions
  }

  /**
   * Whether the caller has a permission. A denial is not logged, so use this to filter lists, or if another one can
   * substitute for this permission.
   */
  has(key: Key, name = CLUSTER_NAME): boolean {
    const { operation, kind } = this.#permissions[key]
    return this.services.authorizer.wouldAllow(this.context, operation, kind, name)
  }

  /** Whether the caller has a permission on at least one resource of its resource type. */
  hasOnSome(key: Key): boolean {
    const { operation, kind } = this.#permissions[key]
    return this.services.authorizer.allowsSome(this.context, operation, kind)
  }

  /** Returns the error code for a missing permission, or NONE (0). A denial is logged and counted. */
  refusal(key: Key, name = CLUSTER_NAME): number {
    const { operation, kind } = this.#permissions[key]
    const isAllowed = this.services.authorizer.allows(this.context, operation, kind, name, this.#handler.api.name)
    return isAllowed ? ErrorCode.NONE : ERROR_OF[kind]
  }

  /** Like `refusal`, without logging and counting. It reveals no more than the authorized operations of KIP-430. */
  silentRefusal(key: Key, name = CLUSTER_NAME): number {
    return this.has(key, name) ? ErrorCode.NONE : ERROR_OF[this.#permissions[key].kind]
  }

  /** Like `refusal`, for a topic that the request identifies by its id. `name` is null if no topic has that id. A
   *  caller that may not describe the topic must not learn that the topic exists, and gets the error for an unknown
   *  id. */
  refusalById(key: Key, name: string | null): number {
    if (name === null) return ErrorCode.UNKNOWN_TOPIC_ID
    const errorCode = this.refusal(key, name)
    if (errorCode === ErrorCode.NONE) return errorCode
    const isVisible = this.services.authorizer.wouldAllow(this.context, 'DESCRIBE', 'TOPIC', name)
    return isVisible ? errorCode : ErrorCode.UNKNOWN_TOPIC_ID
  }

  /** Like `refusal`, for an API that identifies topics by id from the version `idsSince` on. */
  topicRefusal(
    key: Key,
    { name, topicId }: { readonly name: string; readonly topicId: Uuid },
    idsSince: number
  ): number {
    return this.context.apiVersion < idsSince ? this.refusal(key, name) : this.refusalById(key, this.nameOf(topicId))
  }

  nameOf(topicId: Uuid): string | null {
    return this.services.metadata.image.topicsById.get(topicId)?.name ?? null
  }

  /** Calls the handler. */
  pass(request: RequestOf<A>, topicRefusal?: TopicRefusal): Answer<A> {
    return this.#handler.handle(request, this.context, this.services, topicRefusal)
  }

  /** Like `pass`, for a guard that changes the response. */
  async responseTo(request: RequestOf<A>): Promise<ResponseDraft<A>> {
    return (await this.pass(request)) ?? {}
  }

  /**
   * Allows or refuses the whole request, based on one permission. `respond` builds the refusal. `respond` is needed only if an
   * error code alone is not a complete response and the handler has no `refuse`.
   */
  passOrRefuse(request: RequestOf<A>, key: Key, name: string, respond?: Refuse<A>): Answer<A> {
    const errorCode = this.refusal(key, name)
    return errorCode === ErrorCode.NONE ? this.pass(request) : this.refuse(request, errorCode, respond)
  }

  /** Returns the response that refuses the whole request. */
  refuse(request: RequestOf<A>, errorCode: number, respond = this.#handler.refuse): ResponseDraft<A> {
    const outcome = refused(errorCode)
    return respond ? respond(request, outcome, this.context) : (outcome as ResponseDraft<A>)
  }
}

export interface Division<Item, Result> {
  readonly allowed: Item[]
  /**
   * Adds the results of the refused items to those of the allowed items. If the handler has kept the order of the
   * request, the merged list has this order too.
   */
  merged<Handled>(results: readonly Handled[] | undefined): (Handled | Result)[]
}

/** Divides the items of a request into allowed and refused ones. */
export function divide<Item, Result>(
  items: readonly Item[],
  refusalOf: (item: Item) => number,
  resultOf: (item: Item, errorCode: number) => Result
): Division<Item, Result> {
  const allowed: Item[] = []
  const refusals = items.map(item => {
    const errorCode = refusalOf(item)
    if (errorCode !== ErrorCode.NONE) return resultOf(item, errorCode)
    allowed.push(item)
    return null
  })
  return {
    allowed,
    merged(results = []) {
      let next = 0
      // Drop the missing results: a handler returns fewer results than items if the request repeats an item.
      return refusals.map(each => each ?? results[next++]).filter(each => each !== undefined)
    }
  }
}

/** Returns the same error for each of these partitions. */
export function partitionErrors(
  partitions: readonly (number | { readonly partitionIndex: number })[],
  errorCode: number
) {
  return partitions.map(each => ({ partitionIndex: typeof each === 'number' ? each : each.partitionIndex, errorCode }))
}

/** The guard of an API that needs one permission on the cluster. */
export function guardCluster<A extends Api>(request: RequestOf<A>, check: Check<A, 'cluster'>): Answer<A> {
  return check.passOrRefuse(request, 'cluster', CLUSTER_NAME)
}
