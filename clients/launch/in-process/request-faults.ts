// Injects errors and delays for tests. `fail` replaces the broker's response to the next requests of an API by an
// error. `delay` makes the broker handle the next requests later.
import type { Handler } from '../../../broker/handlers/base/handler.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { ErrorCode, type ErrorName, errorMessage } from '../../../protocol/errors.ts'
import type { Api } from '../../../protocol/schema.ts'

export interface FaultOptions {
  /** How many requests are affected; the default is 1. */
  readonly times?: number
  /** If this is set, only requests that name this topic are affected. */
  readonly topic?: string
}

interface Fault {
  readonly topic: string | null
  left: number
  readonly delayMs: number
  /** The error for the client. Null if the broker itself handles the request. */
  readonly errorCode: number | null
}

type Body = Record<string, unknown>
type Listed = readonly Body[]

/** The responses of these APIs have an error code for each topic or partition. All other responses have a single error
 *  code. */
const REFUSALS: Readonly<Record<string, (request: Body, errorCode: number) => Body>> = {
  Produce: (request, errorCode) => ({
    responses: each(request.topicData, topic => ({
      ...namesOf(topic),
      partitionResponses: each(topic.partitionData, ({ index }) => ({ index, errorCode, baseOffset: -1 }))
    }))
  }),
  Fetch: (request, errorCode) => ({
    responses: each(request.topics, topic => ({
      ...namesOf(topic),
      partitions: each(topic.partitions, ({ partition }) => ({
        partitionIndex: partition,
        errorCode,
        highWatermark: -1,
        abortedTransactions: null,
        records: Buffer.alloc(0)
      }))
    }))
  }),
  Metadata: (request, errorCode) => ({
    topics: each(request.topics, topic => ({ ...namesOf(topic), errorCode }))
  }),
  ListOffsets: byPartition,
  OffsetCommit: byPartition
}

function byPartition(request: Body, errorCode: number): Body {
  return {
    topics: each(request.topics, topic => ({
      ...namesOf(topic),
      partitions: each(topic.partitions, ({ partitionIndex }) => ({ partitionIndex, errorCode }))
    }))
  }
}

function each(list: unknown, map: (item: Body) => Body): Listed {
  return ((list ?? []) as Listed).map(map)
}

function namesOf({ name, topic, topicId }: Body): Body {
  return { name: name ?? topic, topic: topic ?? name, topicId }
}

export class RequestFaults {
  readonly #faults = new Map<string, Fault[]>()

  /** Answers the next requests of an API with an error. The broker does not handle these requests. */
  fail(api: string, error: ErrorName, { times = 1, topic }: FaultOptions = {}): void {
    this.#add(api, { topic: topic ?? null, left: times, delayMs: 0, errorCode: ErrorCode[error] })
  }

  /** Makes the broker handle the next requests of an API later. */
  delay(api: string, ms: number, { times = 1, topic }: FaultOptions = {}): void {
    this.#add(api, { topic: topic ?? null, left: times, delayMs: ms, errorCode: null })
  }

  clear(): void {
    this.#faults.clear()
  }

  wrap(handlers: readonly Handler[]): readonly Handler[] {
    return handlers.map(handler => ({
      ...handler,
      handle: (request, context, services) => {
        const fault = this.#take(handler.api, request as Body, services)
        if (fault === null) return handler.handle(request, context, services)
        if (fault.errorCode !== null) return refusalOf(handler, request, fault.errorCode, context)
        return after(fault.delayMs, async () => await handler.handle(request, context, services))
      }
    }))
  }

  #add(api: string, fault: Fault): void {
    this.#faults.set(api, [...(this.#faults.get(api) ?? []), fault])
  }

  #take(api: Api, request: Body, { metadata }: Pick<Services, 'metadata'>): Fault | null {
    const faults = this.#faults.get(api.name)
    const idOf = (topic: string): unknown => metadata.image.topicsByName.get(topic)?.topicId
    const fault = faults?.find(({ topic, left }) => {
      return left > 0 && (topic === null || namesTopic(request, topic, idOf(topic)))
    })
    if (fault === undefined) return null
    fault.left--
    return fault
  }
}

function refusalOf(
  { api, refuse }: Handler,
  request: Parameters<Handler['handle']>[0],
  errorCode: number,
  context: Parameters<Handler['handle']>[1]
): object | null {
  const outcome = { errorCode, errorMessage: errorMessage(errorCode) }
  // A producer with acks=0 gets no response.
  if ((request as Body).acks === 0) return null
  const build = REFUSALS[api.name]
  if (build !== undefined) return build(request as Body, errorCode)
  return refuse === null ? outcome : refuse(request, outcome, context)
}

/** Newer versions of some requests name topics by id. */
function namesTopic(request: Body, name: string, id: unknown): boolean {
  const topics = [...each(request.topicData, same), ...each(request.topics, same)]
  return topics.some(each => each.name === name || each.topic === name || (id !== undefined && each.topicId === id))
}

const same = (item: Body): Body => item

async function after<T>(ms: number, work: () => Promise<T>): Promise<T> {
  await new Promise(resolve => setTimeout(resolve, ms))
  return await work()
}
