// A plan is a cluster, its services, and what happens to them. It is plain data, so a printed plan can be kept as a test.
import type { CallName } from '../process/calls.ts'

/** Options of the client. Where one takes a function, the value is a name from process/option-values.ts. */
export type Options = Readonly<Record<string, unknown>>

export interface Plan {
  /** Decides what the plan leaves open, such as latencies and the records on which a handler fails. */
  readonly seed: number
  readonly brokers: number
  /** The initial number of partitions of each topic. */
  readonly partitions: number
  readonly settings: Readonly<Record<string, string | number | boolean>>
  /** The cluster has the transactions of Apache Kafka 3. */
  readonly isBeforeKip890?: boolean
  /** The setting `max.message.bytes` of the topics that services write to. */
  readonly maxMessageBytes?: number
  /** Each partition of `UNREPLICATED_TOPIC` has one replica, so an outage of one node leaves some without a leader. */
  readonly hasSingleReplicas?: boolean
  readonly quotas?: Quotas
  /** By name, which is also that of the service's group. */
  readonly services: Readonly<Record<string, Service>>
  readonly steps: readonly Step[]
}

/** In bytes per second, for each client id and broker. */
export interface Quotas {
  readonly produce?: number
  readonly fetch?: number
  /** Applies `fetch` by Apache Kafka's rule, and to each process by itself. */
  readonly hasKafkasRule?: boolean
}

export interface Service {
  readonly client?: Options
  readonly admin?: Options
  readonly producer?: Producing
  readonly consumer?: Consuming
  readonly worker?: Working
  readonly command?: Reading
  /** The latency to the brokers, in each direction. */
  readonly distanceMs?: number
  /** The options are getters of a class instead of properties. */
  readonly hasGetters?: boolean
  /** An option with a wrong value. The service then owes no work, but its calls must settle and harm no other. */
  readonly mistake?: Mistake
}

export interface Mistake {
  readonly of: 'client' | 'producer' | 'consumer' | 'run' | 'worker'
  readonly option: string
  readonly value: unknown
}

export interface Producing {
  readonly options?: Options
  readonly send?: Options
  readonly topic: string
  /** The pause between two sends. */
  readonly everyMs: number
  readonly size?: number
  /** Starts each send without waiting for the previous one. */
  readonly neverWaits?: boolean
  /** Makes this many sends a millisecond apart each time, so that several batches of a partition are in flight. */
  readonly burst?: number
  /** In a transaction, sends each record by itself and ignores the result. It keeps its producer after a failed commit. */
  readonly isCareless?: boolean
  /** How often a record has a size up to the topic's limit, and how often a send is above it. */
  readonly largeOneIn?: number
  readonly tooLargeOneIn?: number
}

/** How a handler or a callback behaves. */
export interface Work {
  readonly usualMs?: number
  /** The duration of one call in twenty. */
  readonly slowMs?: number
  readonly throwsOneIn?: number
}

export interface Consuming {
  readonly options?: Options
  readonly run?: Options
  readonly topics: readonly string[]
  /** Subscribes to the first topic with a pattern that also matches `LATE_TOPIC`. */
  readonly hasPattern?: boolean
  readonly fromBeginning?: boolean
  readonly hasBatches?: boolean
  /** Without it, `autoCommit` is on. With 'later', a timer writes the collected records in a transaction. */
  readonly commits?: 'manually' | 'never' | 'transaction' | 'later'
  /** The options of the producer for these transactions. */
  readonly receipts?: Options
  readonly handler?: Work
  /** Without it, the consumer has no callbacks. */
  readonly callbacks?: Work
}

export interface Working {
  readonly options?: Options
  readonly hasLoop?: boolean
  readonly handler?: Work
  /** The pause between two added jobs. */
  readonly addsEveryMs?: number
  readonly largeOneIn?: number
}

/** `moldau consume` from the start of a topic. Unless it follows, it exports the topic again and again. */
export interface Reading {
  readonly topic: string
  readonly follows?: boolean
  /** Each process has a group of its own. */
  readonly hasGroup?: boolean
}

/** A place for one process of a service. A supervisor restarts a process that exits. */
export interface Slot {
  readonly service: string
  readonly slot: number
}

/** These affect the nodes. An isolated node loses the other nodes, and keeps its clients. */
export const OUTAGES = [
  'kill-one',
  'restart-one',
  'hang-one',
  'power-off-one',
  'isolate-one',
  'kill-majority',
  'kill-all',
  'hang-all',
  'power-off-all'
] as const
/** These affect the processes of the services. With 'one-way', requests arrive and responses do not. With 'closed', a proxy
 *  accepts each connection and closes it. */
export const CUTS = ['silent', 'one-way', 'refused', 'closed', 'no-tokens', 'slow-link', 'frozen'] as const
export type Outage = (typeof OUTAGES)[number]
export type Cut = (typeof CUTS)[number]

/** Where a call is made. Except with 'timer', it waits for the next such occasion in its slot. */
export const ORIGINS = ['timer', 'handler', 'callback', 'listener', 'start'] as const
export type Origin = (typeof ORIGINS)[number]

export interface CallStep extends Slot {
  readonly do: 'call'
  readonly call: CallName
  readonly from?: Origin
  /** Selects the partition, the offset or the variant of the call. */
  readonly n?: number
  /** The time until a call is undone, as `resume()` undoes `pause()`. */
  readonly ms?: number
  /** The call is repeated at this interval, as a health check is. */
  readonly everyMs?: number
  readonly options?: Options
  /** Replaces one value in the arguments. */
  readonly wrong?: unknown
}

/** A request has been written, a response is about to arrive, or a handler or callback has begun its work. */
export const MOMENTS = ['request', 'response', 'handler', 'callback'] as const
export type Moment = (typeof MOMENTS)[number]

/** Waits a few seconds at most for a moment in the slot. The next step meets that moment. */
export interface AwaitStep extends Slot {
  readonly do: 'await'
  readonly moment: Moment
  /** Without it, any request or response counts. */
  readonly api?: string
  /** The number of such moments that pass first. */
  readonly skips?: number
  /** For how long the request, the response or the handler is then held up. */
  readonly ms: number
}

/** Only 'wait', 'await' and the changes of topics take time. Faults end by themselves while the later steps continue. */
export type Step =
  | { readonly do: 'wait'; readonly ms: number }
  | ({ readonly do: 'start' | 'stop' | 'kill' } & Slot)
  /** A new process takes the slot. The old one is stopped `ms` later, or that much earlier if `ms` is negative. */
  | ({ readonly do: 'deploy'; readonly ms: number } & Slot)
  | { readonly do: 'outage'; readonly kind: Outage; readonly node: number; readonly ms: number }
  /** Without a slot, it affects all processes. */
  | ({ readonly do: 'cut'; readonly kind: Cut; readonly ms: number } & Partial<Slot>)
  /** In bytes per second, for the present and later processes of the service. A missing direction has no limit. */
  | { readonly do: 'bandwidth'; readonly service: string; readonly up?: number; readonly down?: number }
  /** Writes `count` records to each partition, each with `bytes` of padding. */
  | { readonly do: 'send'; readonly topic: string; readonly count: number; readonly bytes?: number }
  | { readonly do: 'add-partition' | 'delete-records' | 'recreate'; readonly topic: string }
  | CallStep
  | AwaitStep

/** The topics that services read. The last one has a short retention. */
export const TOPICS = ['orders', 'payments', 'clicks'] as const
export const UNREPLICATED_TOPIC = TOPICS[1]
/** Exists only after a step 'recreate'. */
export const LATE_TOPIC = 'orders-eu'
export const JOBS = 'jobs'
export const RECEIPTS = 'receipts'
export const DEAD_LETTERS = 'dead-letters'
/** For calls whose effect no check follows. */
export const SCRATCH = 'scratch'

export function producerOptionsOf({ producer, consumer }: Service): Options {
  return producer ? (producer.options ?? {}) : { transactionalId: 'slot', idempotent: true, ...consumer?.receipts }
}
