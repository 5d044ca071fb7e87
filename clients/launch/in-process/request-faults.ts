// Injects errors and delays for tests. `fail` replaces the broker's response to the next requests of an API by an
// error. `delay` makes the broker handle the next requests later.
import type { Handler } from '../../../broker/handlers/base/handler.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { CONDITIONAL_CLIENT_ID } from '../../../broker/net/request-context.ts'
import { APIS } from '../../../protocol/apis.ts'
import { ErrorCode, type ErrorName } from '../../../protocol/errors.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import type { Api, Fields, RequestOf } from '../../../protocol/schema.ts'
import { pause } from '../../cluster/pause.ts'
import { API_NAMES, type ApiName } from './api-names.ts'
import { COUNT, checkName, checkOptions, checkValue, MILLISECONDS, type Rule, refuse, TEXT } from './arguments.ts'
import { type Body, refusalOf } from './fault-responses.ts'

export type FaultError = Exclude<ErrorName, 'NONE'>

export interface FaultOptions {
  /** How many requests are affected; the default is 1. With Infinity, all are until `clear()`. */
  readonly times?: number
  /** If this is set, only requests for this topic are affected. */
  readonly topic?: string
}

/** Each call throws ERR_USAGE for a name or an option that does not exist. */
export interface Faults {
  /** Responds to the next requests of an API with an error. The broker does not handle these requests. */
  fail(api: ApiName, error: FaultError, options?: FaultOptions): void
  /** Makes the broker handle the next requests of an API later. */
  delay(api: ApiName, ms: number, options?: FaultOptions): void
  clear(): void
}

interface Fault {
  readonly topic: string | null
  left: number
  readonly delayMs: number
  /** The error for the client. Null if the broker itself handles the request. */
  readonly errorCode: number | null
}

/** The client id of `produce()`, `records()` and `caughtUp()`. They must not use up the faults that are meant for the
 *  program under test. */
export const KIT_CLIENT_ID = 'moldau-test-kit'
const UNAFFECTED: readonly (string | null)[] = [KIT_CLIENT_ID, CONDITIONAL_CLIENT_ID]

const ERROR_NAMES = Object.keys(ErrorCode).filter(each => each !== 'NONE')
const RULES: Readonly<Record<keyof FaultOptions, Rule>> = {
  times: [`${COUNT[0]}, or Infinity`, value => COUNT[1](value) || value === Number.POSITIVE_INFINITY],
  topic: TEXT
}
const TOPIC_LIST = /topics$|^topic(Data|Names|Partitions)$/i

export class RequestFaults implements Faults {
  readonly #faults = new Map<string, Fault[]>()

  fail(api: ApiName, error: FaultError, options: FaultOptions = {}): void {
    const affected = affectedBy('faults.fail', api, options)
    checkName('faults.fail', 'error', error, ERROR_NAMES)
    this.#add(api, { ...affected, delayMs: 0, errorCode: ErrorCode[error] })
  }

  delay(api: ApiName, ms: number, options: FaultOptions = {}): void {
    const affected = affectedBy('faults.delay', api, options)
    checkValue('faults.delay', 'the delay', ms, MILLISECONDS)
    // A longer timer would fire at once.
    this.#add(api, { ...affected, delayMs: Math.min(ms, 2 ** 31 - 1), errorCode: null })
  }

  clear(): void {
    this.#faults.clear()
  }

  wrap(handlers: readonly Handler[]): readonly Handler[] {
    return handlers.map(handler => ({
      ...handler,
      handle: (request, context, services) => {
        const mayBeAffected =
          this.#faults.size > 0 && !UNAFFECTED.includes(context.clientId) && !handler.isOfBroker(request, services)
        const fault = mayBeAffected ? this.#take(handler.api, request as Body, services) : null
        if (fault === null) return handler.handle(request, context, services)
        if (fault.errorCode !== null) return refusalOf(handler, request, fault.errorCode, context)
        if (handler.api === produce) copyBatches(request as RequestOf<typeof produce>)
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

function affectedBy(call: string, api: ApiName, options: FaultOptions): Pick<Fault, 'topic' | 'left'> {
  checkName(call, 'API', api, API_NAMES)
  checkOptions(call, options, RULES)
  const { times = 1, topic = null } = options
  if (topic !== null && !hasTopicList(APIS.find(each => each.name === api)!.request.fields)) {
    refuse(call, `${api} requests name no topic, so none would be affected; leave out the option topic`)
  }
  return { topic, left: times }
}

function hasTopicList(fields: Fields): boolean {
  return Object.entries(fields).some(([name, { shape }]) => {
    return shape.kind === 'array' && (TOPIC_LIST.test(name) || hasTopicList(shape.element?.shape.fields ?? {}))
  })
}

/** Newer versions of some requests name topics by id, or list them for each group or transaction. */
function namesTopic(body: Body, name: string, id: unknown): boolean {
  const isIt = (item: Body): boolean =>
    [item, item.name, item.topic, item.topicName].includes(name) || (id !== undefined && item.topicId === id)
  return Object.entries(body).some(([field, list]) => {
    if (!Array.isArray(list)) return false
    return list.some(TOPIC_LIST.test(field) ? isIt : item => typeof item === 'object' && namesTopic(item, name, id))
  })
}

/** The memory of a Produce request is reused as soon as its handler has returned. */
function copyBatches({ topicData }: RequestOf<typeof produce>): void {
  for (const each of topicData.flatMap(topic => topic.partitionData)) each.records &&= Buffer.from(each.records)
}

async function after<T>(ms: number, work: () => Promise<T>): Promise<T> {
  await pause(ms)
  return await work()
}
