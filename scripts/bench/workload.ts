// The terms of the benchmark. A row is one line of the results. A subject is a broker that is measured. A scene is what
// the load process knows about that broker. A stage is a row that was set up on a broker, so that it can be measured
// repeatedly.
import type { Place, Watch } from '../../clients/launch/processes/watch.ts'
import type { Histogram, Quantiles } from './histogram.ts'

/** When the brokers acknowledge a record. 'page-cache': after the write. 'synced': after the sync to disk. 'default':
 *  each broker uses its own default (moldau syncs, Apache Kafka does not). */
export type Durability = 'page-cache' | 'synced' | 'default'

export type SecuredKind = 'with-authorizer' | 'without-authorizer'

/** A broker that was started for one row about security. */
export interface SecuredBroker {
  readonly kind: SecuredKind
  readonly pid: number
  readonly addresses: Readonly<Record<'PLAINTEXT' | 'SSL' | 'SASL_PLAINTEXT' | 'SASL_SSL', string>>
  /** The certificate of the authority that has signed the broker's certificate. */
  readonly authority: string
}

export interface Scene {
  readonly bootstrap: string
  readonly pids: readonly number[]
  readonly isFloor: boolean
  /** True if the floor answers each request. */
  readonly isAnswering?: boolean
  /** The replication factor of the row's topics, if the subject is a cluster. */
  readonly replicas?: number
  /** The brokers that `Row.secured` asks for. `bootstrap` and `pids` belong to the first one. */
  readonly secured?: readonly SecuredBroker[]
  /** The address of moldau's /metrics. */
  readonly metricsUrl?: string
  /** Topic settings for the durability that the row needs. */
  readonly configs: Readonly<Record<string, string>>
}

/** What the load process has measured. The broker's CPU time, memory and disk use are not included. */
export interface Outcome {
  readonly seconds: number
  readonly requests: number
  readonly records: number
  /** Bytes of records that were produced or consumed. */
  readonly bytes: number
  /** Bytes that were sent and received, including the parts of a request that are not records. */
  readonly wireBytes: number
  readonly latency: Histogram | null
  /** Results that only this row has. The key is the name of the result with its unit. */
  readonly extra?: Readonly<Record<string, number>>
}

/** The counts of a row that sends no load. */
export const NO_WORK = { requests: Number.NaN, records: Number.NaN, bytes: Number.NaN, wireBytes: Number.NaN }

/** The results of one round of a row on one subject. */
export interface Measured extends Omit<Outcome, 'latency'>, Quantiles {
  readonly extra: Readonly<Record<string, number>>
  readonly cpuSeconds: number
  readonly loadCpuSeconds: number
  readonly residentMegabytes: number
  readonly peakMegabytes: number
  readonly writtenBytes: number
  /** The result of `Row.fault`. */
  readonly gapsMs?: readonly number[]
}

/** Starts and ends brokers of one kind, for rows that measure starts and crashes. */
export interface Lives {
  /** Prepares a directory before a broker starts on it for the first time. */
  prepare(directory: string, port: number): Promise<void>
  /** Resolves when the process runs, which is before the broker is ready. `own` has moldau-specific settings. */
  launch(directory: string, port: number, own?: readonly string[]): Promise<Life>
}

export interface Life {
  readonly pid: number
  isRunning(): boolean
  /** Sends the signal at once. Resolves when the process has ended. */
  end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void>
}

export interface LifeScene {
  readonly lives: Lives
  freshDirectory(): string
  freePort(): Promise<number>
  /** Applies --warm-memory. */
  warmMemory(): void
  readonly idleSeconds: number
  /** Size of the log in the row that measures a start after a crash. */
  readonly crashBytes: number
  readonly progress: (text: string) => void
}

/** The running brokers of a cluster, and the faults that a row can inject into them. */
export interface Nodes {
  readonly isKafka: boolean
  readonly places: readonly Place[]
  readonly watch: Watch
  pids(): number[]
  /** Sends SIGKILL. Resolves when the signal was sent, not when the process has ended. */
  kill(nodeId: number): Promise<void>
  pause(nodeId: number): Promise<void>
  resume(nodeId: number): Promise<void>
  /** Sends SIGTERM. Resolves when the process has ended. */
  stop(nodeId: number): Promise<void>
  /** Starts the node on its data directory. Resolves before the node is ready. */
  start(nodeId: number): Promise<void>
  /** Called when the cluster has recovered from all injected faults. If a broker is fenced after this call, the fencing
   *  counts as unexplained, unless a new fault was injected into that broker. */
  healed(): void
  /** The unexplained fencings since the last call. Those of Apache Kafka are not known. */
  takeUnexplained(): string[]
  end(): Promise<void>
}

export interface Stage {
  measure(seconds: number): Promise<Outcome>
  close(): Promise<void>
}

/** The goal of a row: limits on the ratios of moldau's results to the other subject's results. The keys are `rate`,
 *  `cpu`, `p50`, `p99` or the name of a result. */
export interface Goal {
  readonly label: string
  /** Absolute limits on moldau's results, independent of the other subject. */
  readonly within?: Readonly<Record<string, number>>
  readonly atLeast?: Readonly<Record<string, number>>
  readonly atMost?: Readonly<Record<string, number>>
}

export interface Row {
  readonly name: string
  readonly group: string
  readonly what: string
  readonly durability: Durability
  /** What is counted as work. The rate is the number of these units per second, and the CPU cost is that of one
   *  unit. */
  readonly unit: 'records' | 'requests' | 'bytes'
  /** The largest number of rounds. Only slow rows have this limit. */
  readonly mostRounds?: number
  readonly goal?: Goal
  /** Results that are shown instead of the rate and the CPU cost, with their units. */
  readonly shows?: readonly { readonly name: string; readonly unit: string }[]
  /** The two results for which the documentation shows ratios. If omitted, these are the rate and the CPU cost. */
  readonly ratios?: { readonly rate: string; readonly cpu: string }
  /** What the baseline process (subjects/floor.ts) does in this row: receive bytes ('take') or send them ('give'). */
  readonly floor?: 'take' | 'give'
  /** How the baseline process divides the received bytes among files. By default it writes a single file. */
  readonly floorWrites?: { readonly files: number; readonly batchBytes: number }
  /** Only present if the row needs new brokers with TLS and SASL, instead of the broker that the other rows share. */
  readonly secured?: readonly SecuredKind[]
  /** True if the row needs no warm-up. */
  readonly isWarm?: boolean
  /** Prepares the row on a running broker. Called in the load process. */
  readonly setUp?: (scene: Scene) => Promise<Stage>
  /** Runs one round. The load process starts and ends the brokers for that round. */
  readonly live?: (scene: LifeScene) => Promise<Outcome>
  /** Prepares the row on a cluster. Called in the process that has started the brokers. */
  readonly onCluster?: (nodes: Nodes) => Promise<Stage>
  /** Runs one round with a fault in a cluster. Returns each partition's longest time without a response, in ms. */
  readonly fault?: (nodes: Nodes) => Promise<number[]>
  /** Runs an application while brokers of a cluster end and start, so their CPU and memory are not measured. */
  readonly throughEvents?: (nodes: Nodes) => Promise<Outcome>
}

/** Returns two variants of a row: one in which both brokers acknowledge from the page cache, and one in which each
 *  broker uses its default durability. */
export function inBothDurabilities(row: Omit<Row, 'durability'>, goal: Omit<Goal, 'label'>): Row[] {
  return [
    { ...row, durability: 'page-cache', goal: { label: row.what, ...goal } },
    { ...row, name: `${row.name}-default`, durability: 'default', goal: { label: `${row.what}; only moldau syncs` } }
  ]
}

/** Thrown if a row cannot run on this machine or broker. The row is then left out, and the reason is printed. */
export class CannotRun extends Error {
  override readonly name = 'CannotRun'
}
