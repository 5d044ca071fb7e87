// Defines what a rule is: it reads from a request and its response which changes were attempted, and how they ended.
import { ErrorCode } from '../../../protocol/errors.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import type { Api, RequestOf, ResponseDraft } from '../../../protocol/schema.ts'
import type { RequestContext } from '../../net/request-context.ts'
import type { Attempt } from '../base/attempt.ts'
import type { Services } from '../base/services.ts'

interface Coded {
  readonly errorCode?: number | undefined
}

/** If the handler has failed, the response may have nothing but an error code. */
export type ReadResponse<A extends Api> = (response: ResponseDraft<A> & Coded) => readonly Attempt[]

export interface Rule<A extends Api = Api> {
  readonly api: A
  /** Runs before the handler. Returns null if the request is no change by an administrator. */
  begin(request: RequestOf<A>, context: RequestContext, services: Services): ReadResponse<A> | null
}

export function rule<A extends Api>(api: A, begin: NoInfer<Rule<A>['begin']>): Rule {
  return { api, begin } as unknown as Rule
}

/** The error code of one part of a request. A part without a result has an unknown outcome. */
export function codeOf(response: Coded, result: Coded | undefined): number {
  return response.errorCode || (result ? (result.errorCode ?? ErrorCode.NONE) : ErrorCode.UNKNOWN_SERVER_ERROR)
}

/** Finds results by key, because Apache Kafka answers in any order. Several results of one key are returned in turn. */
export function finderOf<Result>(
  results: readonly Result[] | undefined,
  keyOf: (result: Result) => unknown
): (key: unknown) => Result | undefined {
  const byKey = groupedBy([...(results ?? [])].reverse(), keyOf)
  return key => {
    const left = byKey.get(key) ?? []
    return left.length > 1 ? left.pop() : left[0]
  }
}

interface OfPartition {
  readonly partitionIndex: number
}

interface TopicResult extends Coded {
  readonly partitions?: readonly (Coded & { readonly partitionIndex?: number | undefined })[] | undefined
}

/** The partitions of a topic that have ended alike are one attempt. */
export function ofPartitions<Partition extends OfPartition>(
  asked: readonly Partition[],
  response: Coded,
  topic: TopicResult | undefined,
  describe: (partitions: readonly Partition[]) => Omit<Attempt, 'errorCode'>
): Attempt[] {
  const find = finderOf(topic?.partitions, each => each.partitionIndex)
  const byCode = groupedBy(asked, each => codeOf(response, find(each.partitionIndex)))
  return Array.from(byCode, ([errorCode, partitions]) => ({ ...describe(partitions), errorCode }))
}

export function byPartition<Partition extends OfPartition>(
  partitions: readonly Partition[],
  field: keyof Partition
): object {
  return Object.fromEntries(partitions.map(each => [each.partitionIndex, each[field]]))
}
