// `npm run interop`: tests a real broker with real clients and tools. Starts a broker for each suite. The last line is
// `N passed, N failed`. If a tool is missing on this machine, its suite is listed as skipped.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { endAll } from '../../scripts/kafka/process.ts'
import { findTools, Tools } from '../../scripts/kafka/tools.ts'
import { chart } from './chart/chart.ts'
import { commands } from './clients/commands.ts'
import { compression } from './clients/compression.ts'
import { kafkajs } from './clients/kafkajs.ts'
import { kcat } from './clients/kcat.ts'
import {
  librdkafka,
  librdkafkaAcls,
  librdkafkaConsumer,
  librdkafkaConsumerAcls,
  librdkafkaNoAutoCreate,
  librdkafkaProducerAcls,
  librdkafkaShare,
  librdkafkaThree,
  librdkafkaThreeNoAutoCreate
} from './clients/librdkafka.ts'
import { nodeRdkafka } from './clients/node-rdkafka.ts'
import { python } from './clients/python.ts'
import { replicas } from './cluster/replicas.ts'
import { upgrade, upgradeFromFirst, upgradeFromSecond } from './cluster/upgrade.ts'
import { voters } from './cluster/voters.ts'
import { connect } from './connect/connect.ts'
import { mirrorMaker } from './connect/mirror-maker.ts'
import { alerts } from './container/alerts.ts'
import { container } from './container/container.ts'
import { differential } from './differential/differential.ts'
import { differentialRights } from './differential/rights.ts'
import { buildSuites } from './frame/cache.ts'
import { Checks, type Suite } from './frame/suite.ts'
import { type BrokerKind, startBroker } from './frame/target.ts'
import { groupProtocols, groupProtocolsThree } from './groups/group-protocols.ts'
import { queueClient } from './groups/queue.ts'
import { runningGroups } from './groups/running-groups.ts'
import { streams } from './groups/streams.ts'
import { javaCluster } from './java/cluster.ts'
import { javaFiles } from './java/files.ts'
import { javaGroups } from './java/groups.ts'
import { javaTools } from './java/tools.ts'
import { manual } from './manual/manual.ts'
import { installedPackage } from './mended/installed.ts'
import { kafkajsOwnTests } from './mended/own-tests.ts'
import { mirror } from './mirror/mirror.ts'
import { mixed } from './move/mixed/mixed.ts'
import { move } from './move/move.ts'
import { moveIn } from './move/move-in.ts'
import { avroJava } from './schemas/avro-java.ts'
import { schemas } from './schemas/clients.ts'
import { protoc } from './schemas/protoc.ts'
import { securing } from './security/securing.ts'
import { security } from './security/security.ts'
import { wine } from './systems/wine.ts'
import { testKit } from './test-kit/test-kit.ts'
import { tiering } from './tiering/tiering.ts'
import { javaTransactions } from './transactions/java-transactions.ts'
import { transactions } from './transactions/transactions.ts'

const usage = `npm run interop -- [options]
  --fast              every suite, the long ones with fewer rounds and variants
  --only NAME         this suite only (may be repeated)
  --nodes COUNT       so many nodes in the cluster, for every suite
  --check TEXT        those checks only whose name contains TEXT
  --bootstrap ADDR    a broker that runs already (MOLDAU_INTEROP_DATA names its data directory)
  --kafka             Apache Kafka by MOLDAU_KAFKA_TOOLS, to prove the suites themselves
  --keep              keep the temporary folder
  --build             first build the native suites of librdkafka and node-rdkafka where they are missing`

const suites: Suite[] = [
  kafkajs,
  commands,
  testKit,
  installedPackage,
  kafkajsOwnTests,
  kcat,
  python,
  javaTools,
  javaGroups,
  javaFiles,
  javaCluster,
  replicas,
  voters,
  runningGroups,
  groupProtocols,
  groupProtocolsThree,
  queueClient,
  compression,
  transactions,
  javaTransactions,
  tiering,
  security,
  streams,
  connect,
  mirrorMaker,
  mirror,
  schemas,
  avroJava,
  protoc,
  differential,
  differentialRights,
  move,
  moveIn,
  mixed,
  upgrade,
  upgradeFromSecond,
  upgradeFromFirst,
  securing,
  manual,
  container,
  chart,
  alerts,
  wine,
  librdkafka,
  librdkafkaNoAutoCreate,
  librdkafkaThree,
  librdkafkaThreeNoAutoCreate,
  librdkafkaConsumer,
  librdkafkaShare,
  librdkafkaAcls,
  librdkafkaConsumerAcls,
  librdkafkaProducerAcls,
  nodeRdkafka
]

/** Suites that run `atOnce` at a time and in this order: the longest first. */
interface Queue {
  atOnce: number
  suites: Suite[]
}

/** The stages of the fast run, each with the queues that run beside each other. All other suites run alone, because they
 *  keep two cores busy or compare what happens within a time. */
const OVERLAPPING: readonly (readonly Queue[])[] = [
  [
    // These leave one of two cores unused for much of their time, and the fast run asserts none of their times.
    {
      atOnce: 2,
      suites: [
        ...[manual, chart, wine, streams, testKit, move, tiering, moveIn, container, securing, javaGroups, upgrade],
        ...[upgradeFromFirst, schemas, commands, groupProtocolsThree, transactions, javaTools, security],
        ...[runningGroups, groupProtocols, mirrorMaker, javaCluster, connect, avroJava, compression, alerts, protoc],
        ...[installedPackage, python, replicas, voters, javaFiles, javaTransactions]
      ]
    },
    // These sleep for minutes, and need almost no processor time.
    {
      atOnce: 1,
      suites: [
        librdkafkaAcls,
        librdkafkaConsumerAcls,
        librdkafkaThreeNoAutoCreate,
        librdkafkaNoAutoCreate,
        librdkafkaProducerAcls
      ]
    }
  ],
  // These mostly wait for the timers of their clients.
  [
    {
      atOnce: 5,
      suites: [
        librdkafka,
        librdkafkaConsumer,
        nodeRdkafka,
        librdkafkaShare,
        queueClient,
        kafkajs,
        librdkafkaThree,
        kcat
      ]
    }
  ]
]

interface Options {
  fast?: boolean
  only?: string[]
  nodes?: number
  check?: string
  bootstrap?: string
  kafka?: boolean
  keep?: boolean
  build?: boolean
  help?: boolean
}

function parseOptions(): Options {
  const { nodes, ...others } = parseArgs({
    options: {
      nodes: { type: 'string' },
      fast: { type: 'boolean' },
      only: { type: 'string', multiple: true },
      check: { type: 'string' },
      bootstrap: { type: 'string' },
      kafka: { type: 'boolean' },
      keep: { type: 'boolean' },
      build: { type: 'boolean' },
      help: { type: 'boolean', short: 'h' }
    }
  }).values
  return nodes === undefined ? others : { ...others, nodes: Number(nodes) }
}

function brokerKind(options: Options, program: string | undefined): BrokerKind {
  if (options.bootstrap !== undefined) return { kind: 'given', bootstrap: options.bootstrap }
  if (options.kafka !== true) return { kind: 'moldau' }
  if (program === undefined) throw new Error('--kafka: MOLDAU_KAFKA_TOOLS does not name a program')
  return { kind: 'kafka', program }
}

async function runSuite(
  suite: Suite,
  kind: BrokerKind,
  folder: string,
  options: Options,
  tools: Tools | undefined
): Promise<Checks> {
  const checks = new Checks(suite.name, options.check)
  const begin = performance.now()
  try {
    const count = options.nodes ?? suite.nodes
    const broker = await startBroker(kind, join(folder, suite.name), suite.settings, count, suite.responseDelayMs)
    const { bootstrap, controllers, dataDirectory, nodes } = broker
    const scratch = mkdtempSync(join(folder, `${suite.name}-scratch-`))
    const tag = `i${Math.floor(performance.timeOrigin + performance.now()).toString(36)}`
    try {
      await suite.run(
        {
          kind: kind.kind,
          bootstrap,
          controllers,
          dataDirectory,
          nodes,
          scratch,
          tools,
          fast: options.fast === true,
          tag
        },
        checks
      )
    } finally {
      await broker.stop()
    }
  } catch (cause) {
    checks.fail('runs to its end', cause instanceof Error ? (cause.stack ?? cause.message) : String(cause))
  }
  const seconds = ((performance.now() - begin) / 1000).toFixed(1)
  console.log(
    `# ${suite.name}: ${checks.passed} passed, ${checks.failed} failed, ${checks.skipped} skipped, ${seconds} s\n`
  )
  return checks
}

/** Runs the suites that the command line selects. Returns the number of failed checks. */
export async function interop(): Promise<number> {
  const options = parseOptions()
  if (options.help === true) {
    console.log(usage)
    return 0
  }
  const program = findTools()
  const kind = brokerKind(options, program)
  const chosen = suites.filter(suite => options.only?.includes(suite.name) ?? true)
  if (chosen.length === 0) throw new Error(`--only: the suites are ${suites.map(suite => suite.name).join(', ')}`)
  const newTools = () => (program === undefined ? undefined : new Tools(program))
  if (options.build === true) await Promise.all([buildSuites(options.fast === true), newTools()?.install()])
  const folder = mkdtempSync(join(tmpdir(), 'moldau-interop-'))
  const done: Checks[] = []
  // Each lane has tools of its own, because their calls run one after the other.
  const lane = async (queue: Suite[]): Promise<void> => {
    const tools = newTools()
    for (let suite = queue.shift(); suite !== undefined; suite = queue.shift()) {
      done.push(await runSuite(suite, kind, folder, options, tools))
    }
    tools?.stop()
  }
  const lanesOf = ({ atOnce, suites }: Queue): Promise<void>[] => {
    const queue = suites.filter(suite => chosen.includes(suite))
    return Array.from({ length: atOnce }, () => lane(queue))
  }
  const overlapping = options.fast === true && kind.kind === 'moldau' ? OVERLAPPING : []
  try {
    await lane(chosen.filter(suite => !overlapping.flat().some(each => each.suites.includes(suite))))
    for (const stage of overlapping) await Promise.all(stage.flatMap(lanesOf))
  } finally {
    endAll()
  }
  const sum = (key: 'passed' | 'failed' | 'skipped') => done.reduce((total, checks) => total + checks[key], 0)
  if (options.keep === true || sum('failed') > 0) console.log(`# files kept in ${folder}`)
  else rmSync(folder, { recursive: true, force: true })
  for (const checks of done) {
    console.log(
      `# ${checks.suite.padEnd(26)} ${checks.passed} passed, ${checks.failed} failed, ${checks.skipped} skipped`
    )
  }
  console.log(`${sum('passed')} passed, ${sum('failed')} failed`)
  return sum('failed')
}
