// `npm run soak -- --real`: broker processes under load and faults: kill -9, SIGSTOP, links cut in one or both
// directions, restarts of all, a full disk. Checks that no acknowledged record is lost or stored twice, that each
// producer's records stay in order, that the group reads everything, and that the cluster recovers. A chain of
// transactional programs (chain.ts) must process each record exactly once. A queue (queue.ts) must finish
// every record, and consumer and streams groups (groups.ts) must never give a partition two owners.
//   --faults N      number of faults (200)   --seed N    seed that chooses the faults (random)
//   --directory D   directory for the data (a temporary one, kept after a failure)
//   --brokers N     number of brokers (3)
import { createWriteStream, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { pause } from '../../clients/cluster/pause.ts'
import { connect } from '../../clients/connection.ts'
import { LocalCluster, until } from '../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, type NodeLayout } from '../../clients/launch/processes/layout.ts'
import { QUEUE_SETTINGS } from '../../clients/simulate/models/queue/jobs.ts'
import { GROUP_SETTINGS } from '../../clients/simulate/workloads/group-workload.ts'
import { Dice } from '../../clients/simulate/world/random.ts'
import { createTopics } from '../../protocol/messages/create-topics.ts'
import { Chain } from './chain.ts'
import { finishChain } from './chain-check.ts'
import { checkCopies, checkPartition, groupLag, readPartition } from './check.ts'
import { type SmallDisk, smallDisk } from './disk.ts'
import { Faults } from './faults.ts'
import { SoakGroups } from './groups.ts'
import { LinkProxy } from './link-proxy.ts'
import { Notes, SoakConsumer, SoakProducer, TOPIC } from './load.ts'
import { countFrom, readOptions } from './options.ts'
import { SoakQueue } from './queue.ts'

const PARTITIONS = 12
const PRODUCERS = 3
const CONSUMERS = 3
/** One program of the exactly-once chain is killed or suspended each time this many faults have occurred. */
const FAULTS_PER_DISTURBANCE = 8
const HEAL_LIMIT_MS = 120_000
const SETTINGS = [
  // Metadata snapshots are written often, so that a node which was down has to fetch one.
  'metadata.log.max.record.bytes.between.snapshots=20000',
  'moldau.log.level=info',
  ...Object.entries({ ...GROUP_SETTINGS, ...QUEUE_SETTINGS }).map(([key, value]) => `${key}=${value}`)
]

interface Stage {
  readonly directory: string
  readonly layout: readonly NodeLayout[]
  readonly cluster: LocalCluster
  readonly proxy: LinkProxy
  readonly faults: Faults
  readonly disk: SmallDisk
  readonly notes: Notes
  readonly chain: Chain
  /** The lines about the chain, the groups and the queue in the summary. */
  readonly report: string[]
  readonly seed: string
  readonly unexpected: string[]
  readonly logLines: Map<string, number>
}

function optionsOf(args: string[]) {
  return readOptions(() => {
    const { values } = parseArgs({
      args,
      options: {
        real: { type: 'boolean' },
        faults: { type: 'string', default: '200' },
        brokers: { type: 'string', default: '3' },
        seed: { type: 'string' },
        directory: { type: 'string' }
      }
    })
    return { ...values, faults: countFrom('faults', values.faults), brokers: countFrom('brokers', values.brokers) }
  })
}

/** Returns the exit code. */
async function soakReal(args: string[]): Promise<number> {
  const { faults: count, ...values } = optionsOf(args)
  const seed = values.seed ?? String(Math.floor(Math.random() * 1e9))
  const directory = values.directory ?? mkdtempSync(join(tmpdir(), 'moldau-soak-'))
  say(`seed ${seed}, directory ${directory}`)
  const startedAt = performance.now()
  const stage = await setUp(directory, seed, values.brokers)
  // If this process gets a signal, it ends the brokers too. A broker that is paused by SIGSTOP would not notice the end
  // of this process.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => {
      void stage.cluster.kill().then(() => {
        stage.disk.unmount()
        process.exit(130)
      })
    })
  }
  let wrong: string[]
  try {
    wrong = await play(stage, count)
  } catch (error) {
    wrong = [`the run itself failed: ${(error as Error).stack}`, ...stage.notes.wrong]
  }
  stage.chain.stop()
  await stage.cluster.stop().catch(() => stage.cluster.kill())
  stage.proxy.stop()
  if (wrong.length === 0) {
    for (let partition = 0; partition < PARTITIONS; partition++) {
      wrong.push(
        ...checkCopies(
          stage.layout.map(each => each.directory),
          partition
        )
      )
    }
  }
  summary(stage, wrong, performance.now() - startedAt)
  stage.disk.unmount()
  if (wrong.length === 0 && values.directory === undefined) rmSync(directory, { recursive: true, force: true })
  return wrong.length === 0 ? 0 : 1
}

async function setUp(directory: string, seed: string, brokers: number): Promise<Stage> {
  const layout = await layOutAnywhere({ directory, brokers, set: SETTINGS })
  const dice = new Dice(`soak ${seed}`)
  const small = smallDisk(layout[dice.below(layout.length)]!)
  if (!small.isMounted)
    say('only root may mount a file system of limited size; a quota on the writes of the broker is used instead')
  const proxy = new LinkProxy(layout)
  await proxy.start()
  mkdirSync(join(directory, 'logs'), { recursive: true })
  const logs = new Map(
    layout.map(({ nodeId }) => [nodeId, createWriteStream(join(directory, 'logs', `${nodeId}.log`), { flags: 'a' })])
  )
  const unexpected: string[] = []
  const logLines = new Map<string, number>()
  const hooks = ['./link-hook.ts', './full-disk-hook.ts'].map(file => `--import=${new URL(file, import.meta.url).href}`)
  const cli = fileURLToPath(new URL('../../build/bin/moldau.cjs', import.meta.url))
  const cluster = new LocalCluster({
    nodes: layout,
    command: [process.execPath, ...hooks, cli],
    // The size of the thread pool is set here, because loading the hooks uses the pool before the broker can set the
    // size.
    env: nodeId => ({
      ...proxy.environmentOf(nodeId),
      ...(nodeId === small.nodeId ? small.environment : {}),
      UV_THREADPOOL_SIZE: '16'
    }),
    onLine: (nodeId, line) => {
      logs.get(nodeId)?.write(`${line}\n`)
      const event = /"msg":"([^"]+)"/.exec(line)?.[1]
      if (event !== undefined) logLines.set(event, (logLines.get(event) ?? 0) + 1)
    },
    onFailed: (nodeId, reason) => {
      if (faults.ended(nodeId)) return say(`node ${nodeId} ended, its disk is full: ${reason}`)
      unexpected.push(`node ${nodeId} ended by itself: ${reason}`)
      say(unexpected[unexpected.length - 1]!)
    }
  })
  const faults: Faults = new Faults({ cluster, proxy, random: dice.of('faults'), say, smallDisk: small })
  return {
    directory,
    layout,
    cluster,
    proxy,
    faults,
    disk: small,
    notes: new Notes(PARTITIONS),
    chain: new Chain(layout, join(directory, 'logs')),
    report: [],
    seed,
    unexpected,
    logLines
  }
}

async function play(stage: Stage, count: number): Promise<string[]> {
  const { cluster, layout, faults, notes, chain, report, seed } = stage
  notes.onSilence = ms =>
    say(`      nothing was acknowledged for ${Math.round(ms)} ms until ${new Date().toISOString()}`)
  await cluster.start()
  for (const topic of [TOPIC, ...chain.outputs]) await createTopic(layout, topic)
  if (chain.omission !== null) say(chain.omission)
  chain.start()
  const random = new Dice(`load ${seed}`)
  const producers = Array.from(
    { length: PRODUCERS },
    (_, index) =>
      new SoakProducer({ index, layout, partitions: PARTITIONS, notes, random: random.of(`producer ${index}`) })
  )
  const consumers = Array.from(
    { length: CONSUMERS },
    (_, index) => new SoakConsumer(`consumer-${index}`, layout, notes)
  )
  const producing = Promise.all(producers.map(each => each.run()))
  await Promise.all(consumers.map(each => each.start()))
  const onFailed = (error: unknown): void => {
    notes.wrong.push(String(error))
    say(`      WRONG at ${new Date().toISOString()}: ${error}`)
  }
  const groups = new SoakGroups(layout, random.of('groups'), onFailed)
  const queue = new SoakQueue(layout, random.of('queue'), onFailed)
  groups.start()
  await queue.start()
  const gap = new Dice(`gaps ${seed}`)
  while (faults.total < count) {
    await pause(gap.between(200, 5000))
    const isMany = faults.total % 10 === 9
    if (!(await faults.strike())) continue
    if (isMany) progress(stage)
    if (faults.total % FAULTS_PER_DISTURBANCE === 0) chain.disturb(random)
  }
  await faults.settled()
  report.push(`chain during the faults: ${chain.activity}`)
  say('no more faults: the cluster heals')
  const healedAt = performance.now()
  await healed(cluster)
  say(`every copy of every partition is in sync again after ${Math.round(performance.now() - healedAt)} ms`)
  await pause(3000)
  for (const each of producers) each.stop()
  await producing
  report.push(...(await Promise.all([groups.finish(), queue.finish()])))
  await until(
    async () => (await groupLag(cluster, PARTITIONS).catch(() => 1)) === 0,
    HEAL_LIMIT_MS,
    'the group to finish'
  )
  for (const each of consumers) await each.stop()
  return await check(stage)
}

async function check({ cluster, faults, notes, chain, report, unexpected }: Stage): Promise<string[]> {
  const wrong: string[] = []
  const counts: number[] = []
  for (let partition = 0; partition < PARTITIONS; partition++) {
    const ids = await readPartition(cluster, partition)
    counts.push(ids.length)
    wrong.push(...checkPartition(partition, ids, notes))
  }
  const verdict = await finishChain(cluster, chain, counts)
  report.push(`exactly once, ${verdict.line}`)
  return [...notes.wrong, ...unexpected, ...faults.wrong, ...wrong, ...verdict.wrong]
}

async function createTopic(layout: readonly NodeLayout[], name: string): Promise<void> {
  const node = layout[0]!
  const connection = await connect(node.host, node.port)
  const { topics } = await connection.send(createTopics, 7, {
    topics: [
      {
        name,
        numPartitions: PARTITIONS,
        replicationFactor: layout.length,
        configs: [{ name: 'segment.bytes', value: String(4 << 20) }]
      }
    ],
    timeoutMs: 30_000
  })
  connection.destroy()
  if (topics[0]?.errorCode !== 0) throw new Error(`the topic was not made: ${topics[0]?.errorMessage}`)
}

async function healed(cluster: LocalCluster): Promise<void> {
  // A full disk may have ended a broker. This broker was then started again, and may not be ready yet.
  await until(async () => cluster.processes.every(each => each.state === 'running'), HEAL_LIMIT_MS, 'all nodes to run')
  await cluster.whole(HEAL_LIMIT_MS)
  const isWhole = async () => {
    const view = await cluster.view()
    return view?.partitions.every(each => each.leaderId >= 0 && each.isr.length === each.replicas.length) === true
  }
  await until(isWhole, HEAL_LIMIT_MS, 'all copies to be in sync')
}

function progress({ cluster, notes, chain }: Stage): void {
  const states = cluster.processes.map(each => `${each.nodeId} ${each.state}`).join(', ')
  say(`      ${notes.ackedRecords} records acked, ${notes.consumedRecords} consumed; nodes: ${states}`)
  say(`      chain: ${chain.activity}`)
}

function summary(stage: Stage, wrong: readonly string[], tookMs: number): void {
  const { faults, notes, chain, report, seed, logLines, directory } = stage
  const list = (entries: Iterable<readonly [string, number]>) =>
    [...entries].map(([name, count]) => `${name} ${count}`).join(', ')
  const events = [
    'metadata-quorum-leader',
    'broker-session-expired',
    'unclean-start',
    'torn-tail-cut',
    'log-directory-offline',
    'transaction-timed-out'
  ]
  say(`\nseed ${seed}: ${faults.total} faults in ${Math.round(tookMs / 1000)} s (${list(faults.counts)})`)
  say(
    `  ${notes.ackedRecords} records acked in ${notes.ackedBatches} batches, ${notes.unknown} attempts without a result, ${notes.consumedRecords} consumed`
  )
  say(
    `  longest time without any ack ${Math.round(notes.longestSilenceMs)} ms; brokers that a full disk ended: ${faults.diskDeaths}`
  )
  say(`  errors told to producers: ${list(notes.errors) || 'none'}`)
  say(`  in the logs: ${list(events.map(name => [name, logLines.get(name) ?? 0] as const))}`)
  for (const line of report) say(`  ${line}`)
  if (chain.omission !== null) say(`  ${chain.omission}`)
  if (wrong.length === 0) say('  no record lost, duplicated or reordered; all records consumed; all replicas equal')
  for (const each of wrong.slice(0, 50)) say(`  WRONG: ${each}`)
  if (wrong.length > 0) say(`  ${wrong.length} wrong; logs and data are in ${directory}`)
}

function say(text: string): void {
  process.stdout.write(`${text}\n`)
}

process.exit(await soakReal(process.argv.slice(2)))
