// /metrics in Prometheus' text format. Metric names are part of the public interface. The text is built in slices,
// since ten thousand partitions have more than a hundred thousand lines.
import { performance } from 'node:perf_hooks'
import type { MemoryBudget } from '../net/memory/budget.ts'
import { systemClock } from '../runtime/clock.ts'
import { type LoopTurns, TURN_BUCKETS_MS } from '../runtime/loop-turns.ts'
import type { Measures } from '../runtime/measures.ts'
import { inSlices } from '../runtime/slices.ts'
import type { Logins } from '../security/http/logins.ts'
import type { Readiness } from '../startup/progress.ts'
import { type ClockSources, clockLines } from './clocks.ts'
import { type DamageSources, damageLines } from './damage.ts'
import { counter, gauge, headOf, histogramLines, metricOf } from './exposition.ts'
import { GroupMetrics, type GroupSources, groupPieces } from './groups.ts'
import { type HealthSources, healthPieces } from './health.ts'
import { type LimitSources, limitLines } from './limits.ts'
import { type MirrorSources, mirrorPieces } from './mirrors.ts'
import { PartitionMetrics } from './partitions.ts'
import { QuorumMetrics, type QuorumSources } from './quorum.ts'
import { Recent } from './recent.ts'
import { type Figured, Replicas } from './replica-counts.ts'
import { type SecuritySources, securityPieces } from './security.ts'
import { type ShareSources, sharePieces } from './shares.ts'
import { type TieringSources, tieringPieces } from './tiering.ts'
import { RequestMetrics, topicPieces } from './traffic.ts'
import { type TransactionSources, transactionPieces } from './transactions.ts'

export interface Measured {
  readonly turns: LoopTurns
  readonly memory: MemoryBudget
  readonly connections: number
  readonly readiness?: Readiness
  /** Missing on a broker without security. */
  readonly httpLogins?: Logins['counts']
  /** Null before the log directory is open. */
  readonly replicas:
    | (Figured &
        QuorumSources &
        HealthSources &
        ClockSources &
        LimitSources &
        DamageSources &
        GroupSources &
        ShareSources &
        TieringSources &
        MirrorSources &
        TransactionSources &
        SecuritySources & { readonly measures: Measures })
    | null
}

/** getrusage counts reads and writes of disks in blocks of this size. */
const BLOCK_BYTES = 512

export class Metrics {
  readonly #measured: Measured
  readonly #requests = new RequestMetrics()
  readonly #groups = new GroupMetrics()
  readonly #partitions = new PartitionMetrics()
  readonly #quorum = new QuorumMetrics()
  readonly #loop = new Recent()
  #reading: Promise<(string | Buffer)[]> | null = null

  constructor(measured: Measured) {
    this.#measured = measured
  }

  /** Returns the text of /metrics in pieces. Requests that arrive while the text is being built get the same text. */
  read(): Promise<readonly (string | Buffer)[]> {
    this.#reading ??= this.#read().finally(() => {
      this.#reading = null
    })
    return this.#reading
  }

  async #read(): Promise<(string | Buffer)[]> {
    const beganMs = systemClock.monotonicMs()
    await new Promise(resolve => setImmediate(resolve))
    const lagMs = systemClock.monotonicMs() - beganMs
    const pieces: (string | Buffer)[] = []
    const add = (piece: string | Buffer): void => {
      if (piece.length > 0) pieces.push(piece)
    }
    await inSlices(systemClock, this.#pieces(lagMs), add)
    const { replicas } = this.#measured
    if (replicas !== null) await inSlices(systemClock, groupPieces(await this.#groups.read(replicas)), add)
    return pieces
  }

  *#pieces(lagMs: number): Generator<string | Buffer> {
    const { turns, memory, connections, replicas } = this.#measured
    yield textOf([...turnLines(turns), ...this.#loopLines(lagMs), ...connectionLines(connections)])
    if (replicas !== null) {
      const { measures } = replicas
      if (replicas.config.isBroker) yield textOf(stateLines(this.#measured.readiness))
      const found = new Replicas(replicas)
      for (const _ of found.read()) yield ''
      yield textOf([...diskLines(replicas), ...replicaLines(replicas, found), ...clusterLines(replicas, found)])
      yield textOf([
        ...this.#quorum.lines(replicas, systemClock.monotonicMs()),
        ...electionLines(replicas),
        ...clockLines(replicas),
        ...limitLines(replicas)
      ])
      yield* healthPieces(replicas)
      yield textOf(damageLines(replicas))
      yield* this.#requests.pieces(measures, systemClock.monotonicMs())
      yield* topicPieces(measures)
      yield* this.#partitions.pieces(found)
      yield* transactionPieces(replicas, found)
      yield* sharePieces(replicas)
      yield* tieringPieces(replicas)
      yield* mirrorPieces(replicas)
      yield* securityPieces(replicas, this.#measured.httpLogins)
      if (replicas.controller.isActive) yield* topicSizePieces(replicas)
    }
    yield textOf([...memoryLines(memory), ...processLines()])
  }

  #loopLines(lagMs: number): string[] {
    const { idle, active } = performance.eventLoopUtilization()
    const [idleMs = 0, activeMs = 0] = this.#loop.growth([idle, active], systemClock.monotonicMs())
    const share = idleMs + activeMs > 0 ? idleMs / (idleMs + activeMs) : 1
    return [
      ...gauge(
        'kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent',
        'Fraction of time in which the event loop was idle during the last minutes, from 0 to 1. If it stays below 0.1, spread the partitions over more brokers.',
        share
      ),
      ...gauge(
        'kafka_network_socketserver_networkprocessoravgidle_percent',
        'Equal to requesthandleravgidle_percent, because one event loop reads and handles requests.',
        share
      ),
      ...gauge(
        'nodejs_eventloop_lag_seconds',
        'Delay of the event loop, measured by this request for /metrics.',
        lagMs / 1000
      )
    ]
  }
}

const textOf = (lines: readonly string[]): string => (lines.length === 0 ? '' : `${lines.join('\n')}\n`)

/** The numbers of Kafka's BrokerState. As there, a broker that is fenced after its start counts as running. */
function stateLines(readiness: Readiness | undefined): string[] {
  const state = readiness === 'starting' ? 1 : readiness === 'stopping' ? 6 : 3
  return gauge(
    'kafka_server_kafkaserver_brokerstate',
    '1 while this broker starts, 3 while it runs, 6 while it stops.',
    state
  )
}

function connectionLines(connections: number): string[] {
  return [
    ...gauge('moldau_connections', 'Open connections from clients and brokers.', connections),
    ...gauge('kafka_server_socket_server_metrics_connection_count', 'Equal to moldau_connections.', connections)
  ]
}

/** Gauges that are reported under two names: Kafka's name (ReplicaManager.scala, LogManager.scala,
 *  ControllerMetadataMetrics.java) and moldau's own name. */
function replicaLines({ catalog, controller }: Figured, found: Replicas): string[] {
  const leaderless = controller.isActive ? found.leaderless : 0
  const both = (own: string, kafka: string, help: string, value: number): string[] => [
    ...gauge(own, help, value),
    ...gauge(kafka, help, value)
  ]
  return [
    ...both(
      'moldau_partition_count',
      'kafka_server_replicamanager_partitioncount',
      'Replicas on this broker.',
      found.all.length
    ),
    ...both(
      'moldau_leader_count',
      'kafka_server_replicamanager_leadercount',
      'Partitions led by this broker. If it is very uneven between brokers, reassign partitions.',
      found.led.length
    ),
    ...both(
      'moldau_under_replicated_partitions',
      'kafka_server_replicamanager_underreplicatedpartitions',
      'Partitions that this broker leads and that have an out-of-sync replica. If above 0 for minutes, look for a stopped or slow broker.',
      found.underReplicated
    ),
    ...both(
      'moldau_under_min_isr_partition_count',
      'kafka_server_replicamanager_underminisrpartitioncount',
      'Partitions that this broker leads and that have fewer in-sync replicas than min.insync.replicas. They reject acks=all, so restart the missing brokers.',
      found.underMinIsr
    ),
    ...gauge(
      'kafka_server_replicamanager_atminisrpartitioncount',
      'Partitions that this broker leads and that have exactly min.insync.replicas in-sync replicas. This includes all partitions with one replica.',
      found.atMinIsr
    ),
    ...both(
      'moldau_offline_replica_count',
      'kafka_server_replicamanager_offlinereplicacount',
      'Local replicas whose log has failed. If above 0, check the disk.',
      found.offline
    ),
    ...both(
      'moldau_offline_log_directory_count',
      'kafka_log_logmanager_offlinelogdirectorycount',
      'Failed log directories on this broker.',
      catalog.offlineCount
    ),
    ...both(
      'moldau_active_controller_count',
      'kafka_controller_kafkacontroller_activecontrollercount',
      '1 if this node is the active controller. The sum over all nodes should be 1.',
      controller.isActive ? 1 : 0
    ),
    ...both(
      'moldau_offline_partitions_count',
      'kafka_controller_kafkacontroller_offlinepartitionscount',
      'Partitions without a leader, reported by the active controller.',
      leaderless
    )
  ]
}

/** Only the active controller reports these metrics. So a query may use the sum or the average over all nodes, and gets
 *  the controller's value either way. */
function clusterLines({ controller, metadata }: Figured, found: Replicas): string[] {
  if (!controller.isActive) return []
  const brokers = [...metadata.image.brokers.values()]
  const fenced = brokers.filter(each => each.fenced).length
  const active = brokers.length - fenced
  return [
    ...gauge('kafka_controller_kafkacontroller_globaltopiccount', 'Topics of the cluster.', found.topics),
    ...gauge('kafka_controller_kafkacontroller_globalpartitioncount', 'Partitions of the cluster.', found.partitions),
    ...gauge('kafka_controller_kafkacontroller_activebrokercount', 'Brokers that serve clients.', active),
    ...gauge('kafka_controller_kafkacontroller_fencedbrokercount', 'Registered brokers that are fenced.', fenced),
    ...gauge('kafka_brokers', 'Brokers that serve clients.', active),
    ...headOf('kafka_broker_info', 'gauge', '1 for each registered broker, with its address.'),
    ...brokers.map(({ brokerId, endPoints: [first] }) => {
      return `kafka_broker_info{id="${brokerId}",address="${first?.host}:${first?.port}"} 1`
    })
  ]
}

/** Every node reports the count, so that it is known as 0 before the first election. Strimzi's rules for the JMX
 *  exporter give the first name, Confluent's the second. */
function electionLines({ controller: { uncleanElections } }: Figured): string[] {
  const help = 'Elections of a leader that may lack acknowledged records, decided by this node.'
  return [
    ...counter('kafka_controller_controllerstats_uncleanleaderelections_total', help, uncleanElections),
    ...gauge('kafka_controller_controllerstats_uncleanleaderelectionspersec', help, uncleanElections)
  ]
}

function topicSizePieces({ metadata }: Figured): Generator<string> {
  return metricOf(
    { name: 'kafka_topic_partitions', type: 'gauge', help: 'Partitions of each topic.' },
    [...metadata.image.topicsByName.values()],
    ({ name, partitions }) => `{topic="${name}"} ${partitions.length}\n`
  )
}

function diskLines({ catalog }: Figured): string[] {
  const usages = catalog.online.flatMap(each => each.diskSpace.usage ?? [])
  const [usage] = usages.sort((a, b) => a.freeBytes - a.reserveBytes - (b.freeBytes - b.reserveBytes))
  if (usage === undefined) return []
  return [
    ...gauge(
      'moldau_disk_free_bytes',
      'Free space on the fullest disk of the log directories. Alert when it falls below twice moldau_disk_reserve_bytes.',
      usage.freeBytes
    ),
    ...gauge(
      'moldau_disk_reserve_bytes',
      'Client writes are rejected when free space is below this.',
      usage.reserveBytes
    )
  ]
}

function turnLines(turns: LoopTurns): string[] {
  const name = 'moldau_loop_turn_cpu_seconds'
  return [
    ...headOf(name, 'histogram', 'CPU time of one turn (iteration) of the event loop.'),
    ...histogramLines(name, '', TURN_BUCKETS_MS, turns.counts, turns.totalMs),
    ...gauge(
      'moldau_loop_turn_cpu_seconds_max',
      'CPU time of the longest turn since the start.',
      turns.longestMs / 1000
    ),
    ...counter(
      'moldau_loop_long_turns_cpu_seconds_total',
      'CPU time of all turns longer than 10 ms.',
      turns.longMs / 1000
    )
  ]
}

function memoryLines(memory: MemoryBudget): string[] {
  return [
    ...headOf('moldau_memory_bytes', 'gauge', 'Memory of requests and responses in progress, by use.'),
    ...memory.accounts.map(each => `moldau_memory_bytes{of="${each.name}"} ${each.usedBytes}`),
    ...headOf('moldau_memory_limit_bytes', 'gauge', 'Limit of moldau_memory_bytes, by use.'),
    ...memory.accounts.map(each => `moldau_memory_limit_bytes{of="${each.name}"} ${each.limitBytes}`),
    ...gauge(
      'moldau_memory_waiting',
      'Requests and responses that wait for memory. If it stays above 0, look for slow clients, or raise moldau.memory.bytes.',
      memory.waiting
    ),
    ...counter(
      'moldau_memory_abandoned_total',
      'Connections closed to free their memory for waiting requests and responses. The log event slow-client-closed names the clients.',
      memory.abandoned
    )
  ]
}

function processLines(): string[] {
  const { rss, heapUsed, external, arrayBuffers } = process.memoryUsage()
  const { userCPUTime, systemCPUTime, fsRead, fsWrite } = process.resourceUsage()
  return [
    ...counter('process_cpu_seconds_total', 'CPU time, user and system.', (userCPUTime + systemCPUTime) / 1e6),
    ...gauge('process_resident_memory_bytes', 'Resident memory.', rss),
    ...gauge('process_start_time_seconds', 'Start time in seconds since 1970.', performance.timeOrigin / 1000),
    ...gauge('moldau_heap_used_bytes', 'Used JavaScript heap.', heapUsed),
    ...gauge('moldau_external_bytes', 'Memory of objects outside of the JavaScript heap.', external + arrayBuffers),
    ...counter(
      'kafka_server_kafkaserver_linux_disk_read_bytes',
      'Bytes that this process has read from disks.',
      fsRead * BLOCK_BYTES
    ),
    ...counter(
      'kafka_server_kafkaserver_linux_disk_write_bytes',
      'Bytes that this process has written to disks.',
      fsWrite * BLOCK_BYTES
    )
  ]
}
