// One running application with topics and groups of its own: starts its process, collects its reports, and reads its
// topics back. The process gets the brokers, the application's name and the pause between sends as arguments, and
// these commands as lines:
//   burst MS           the services that send single records do not pause for this time
//   rare               the service that sends rarely sends now
//   quiet PARTITION    one record goes to this partition of the quiet topic
//   new PARTITION      a service starts, sends to this partition of the quiet topic, and ends
import { type ChildProcess, spawn } from 'node:child_process'
import { pause } from '../../../clients/cluster/pause.ts'
import { readSpans } from '../../../clients/operations/requests/reader.ts'
import { Remote } from '../../../clients/operations/requests/remote.ts'
import { END, keyOf, offsetsAt, topicsOf } from '../../../clients/operations/requests/topics.ts'
import { onLines } from '../../kafka/process.ts'
import { coordinatorOf, dropTopic, makeTopic } from '../client/gap.ts'
import { untilDone } from '../client/preparation.ts'
import { atWorst, ended } from '../subjects/launch.ts'
import type { Nodes } from '../workload.ts'
import type { Client } from './clients.ts'
import { type Period, Reports, type Tally } from './reports.ts'

/** Longer than a transaction's time-out, and than two of kafkajs's requests to a silent broker. */
const FLOW_LIMIT_MS = 90_000
/** How long a record is awaited once later ones flow. A fetcher of kafkajs that has no partition sleeps for 5 s, and the
 *  next heartbeat may take 3 s more. */
const STRAGGLER_LIMIT_MS = 10_000
const POLL_MS = 25
let applications = 0

export const bootstrapOf = ({ places }: Nodes): string => places.map(({ host, port }) => `${host}:${port}`).join()

export class Application {
  readonly client: Client
  readonly #name = `shop${++applications}`
  readonly orders = `${this.#name}-orders`
  readonly quiet = `${this.#name}-quiet`
  /** The topic with one partition, and the group that reads it. */
  readonly #journal = `${this.#name}-journal`
  readonly #topics = [this.orders, `${this.#name}-payments`, this.#journal, this.quiet]
  readonly #nodes: Nodes
  readonly #reports = new Reports()
  /** The offset up to which each partition was read back. */
  readonly #audited = new Map<string, number>()
  #auditedMs = 0
  #child: ChildProcess | undefined
  #usedQuietPartitions = 0

  constructor(nodes: Nodes, client: Client) {
    this.#nodes = nodes
    this.client = client
  }

  async start(quietPartitions: number, pauseMs: number): Promise<void> {
    await this.#createTopics([6, 3, 1, quietPartitions])
    const [program, ...words] = this.client.command
    const child = spawn(program, [...words, bootstrapOf(this.#nodes), this.#name, String(pauseMs)], {
      stdio: ['pipe', 'pipe', 'inherit']
    })
    this.#child = child
    child.once(
      'exit',
      atWorst(() => child.kill('SIGKILL'))
    )
    child.stdin.on('error', () => {}) // The next wait reports that the process has ended.
    onLines(child, line => this.#reports.report(line))
    if (!(await this.#becomes(() => this.#reports.isWarm, FLOW_LIMIT_MS))) {
      throw new Error(`the application with ${this.client.name} did not begin to work`)
    }
  }

  tell(command: 'rare' | `${'burst' | 'quiet' | 'new'} ${number}`): void {
    this.#child?.stdin?.write(`${command}\n`)
  }

  /** Each partition of the quiet topic is used once, because it has a commit afterwards. */
  sendToQuietTopic(): void {
    this.tell(`quiet ${this.#usedQuietPartitions++}`)
  }

  async groupsCoordinatedBy(nodeId: number): Promise<string[]> {
    const groups = this.#reports.hasJoined('journal') ? [this.#name, this.#journal] : [this.#name]
    const coordinators = await Promise.all(groups.map(each => coordinatorOf(this.#nodes, each)))
    return groups.filter((_, index) => coordinators[index] === nodeId)
  }

  /** Waits until what is sent from `ms` on reaches the handlers. Returns false if that takes too long. */
  flowsSince(ms: number): Promise<boolean> {
    return this.#becomes(() => this.#reports.flowsSince(ms), FLOW_LIMIT_MS)
  }

  /** Waits until the fate of each record of the period is known. */
  async settle(period: Period): Promise<void> {
    // The line about the period's last send may be on its way.
    await pause(POLL_MS)
    await this.#becomes(() => this.#reports.haveSendsEnded(period.toMs), FLOW_LIMIT_MS)
    await this.#audit()
    await this.#becomes(() => !this.#reports.awaitsHandler(period), STRAGGLER_LIMIT_MS)
  }

  tally(period: Period): Tally {
    return this.#reports.tally(period, this.#auditedMs)
  }

  /** Reads the logs again from their start, and throws if an event has removed records of an earlier one. */
  async checkNothingVanished(): Promise<void> {
    const values = new Set<string>()
    await this.#read(new Map(), async (_partition, value) => void values.add(value))
    const count = this.#reports.storedValues().filter(each => !values.has(each)).length
    if (count > 0) throw new Error(`${count} records of ${this.client.name} were in the logs, and are gone`)
  }

  async stop(): Promise<void> {
    if (this.#child !== undefined) await ended(this.#child, 'SIGKILL')
  }

  async dropTopics(): Promise<void> {
    for (const topic of this.#topics) await dropTopic(this.#nodes, topic)
  }

  async #createTopics(sizes: readonly number[]): Promise<void> {
    const { places, watch } = this.#nodes
    for (const [index, topic] of this.#topics.entries()) {
      const leaders = Array.from({ length: sizes[index]! }, (_, partition) => places[partition % places.length]!.nodeId)
      await makeTopic(this.#nodes, topic, leaders)
    }
    for (const place of places) {
      const last = async () => (await watch.view(place))?.partitions.find(each => each.topic === this.#topics.at(-1))
      await untilDone('the new topics', async () => (await last()) ?? null)
    }
  }

  async #audit(): Promise<void> {
    const beganMs = Date.now()
    await this.#read(this.#audited, async (partition, value) => {
      // A record can arrive before the line about its send.
      await this.#becomes(() => this.#reports.knows(value), FLOW_LIMIT_MS)
      this.#reports.stored(partition, value)
    })
    this.#auditedMs = beganMs
  }

  /** Reads the committed records from `offsets` up to the high watermarks, and so waits for open transactions. */
  async #read(offsets: Map<string, number>, take: (partition: string, value: string) => Promise<void>): Promise<void> {
    const remote = await Remote.connect({ addresses: this.#nodes.places })
    try {
      const queries = (await topicsOf(remote, this.#topics)).flatMap(({ name, partitions }) =>
        partitions.map(({ partition }) => ({ topic: name, partition, timestamp: END }))
      )
      const ends = await offsetsAt(remote, queries)
      const spans = ends.map(each => ({ ...each, from: offsets.get(keyOf(each)) ?? 0, to: each.offset }))
      const signal = AbortSignal.timeout(FLOW_LIMIT_MS)
      for await (const read of readSpans(remote, spans, { signal })) {
        for (const { value } of read.records) await take(keyOf(read), String(value))
      }
      if (signal.aborted) throw new Error(`the topics of ${this.client.name} could not be read to their ends`)
      for (const each of spans) offsets.set(keyOf(each), Math.max(each.from, each.to))
    } finally {
      remote.close()
    }
  }

  async #becomes(isSo: () => boolean, limitMs: number): Promise<boolean> {
    const endMs = performance.now() + limitMs
    while (!isSo()) {
      const end = this.#child?.exitCode ?? this.#child?.signalCode ?? null
      if (end !== null) throw new Error(`the application with ${this.client.name} has ended with ${end}`)
      if (performance.now() > endMs) return false
      await pause(POLL_MS)
    }
    return true
  }
}
