// Kafka Streams counts words with exactly_once_v2 (WordCount.java), on this broker and on Apache Kafka. Meanwhile, the
// application is restarted and killed, and moldau's brokers are killed. For each word, the output must be 1, 2, 3, ... up to
// its count. With group.protocol=streams (KIP-1071), a second process runs all the time, and each process has standby
// tasks.
import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import { classPathOf } from '../../../scripts/kafka/downloads.ts'
import { kafkaJars, launchJava } from '../../../scripts/kafka/java-program.ts'
import { end, onLines } from '../../../scripts/kafka/process.ts'
import { compileJava, type Tools } from '../../../scripts/kafka/tools.ts'
import { notBuilt } from '../../missing-tools.ts'
import { createTopics, sendToEach } from '../frame/cluster-requests.ts'
import { send } from '../frame/kafkajs-client.ts'
import { type Suite, type Target, until } from '../frame/suite.ts'
import { startBroker } from '../frame/target.ts'
import { patientKafka } from '../frame/transaction-clients.ts'
import { noTools } from '../java/tools.ts'
import { transactionSettings } from '../transactions/transactions.ts'
import { deleteWithTools, describeWithTools, untilStandbys } from './streams-groups.ts'

const settings = {
  ...transactionSettings,
  'group.streams.num.standby.replicas': '1',
  'group.streams.min.heartbeat.interval.ms': '1000',
  'group.streams.heartbeat.interval.ms': '1000',
  'group.streams.min.session.timeout.ms': '10000',
  'group.streams.session.timeout.ms': '10000'
}
const PROTOCOLS = ['classic', 'streams'] as const
type Protocol = (typeof PROTOCOLS)[number]

const PARTITIONS = 3
const FAULTS = ['restart', 'kill', 'kill all brokers', 'kill and delete the store', 'kill'] as const
const LIMIT_MS = 180_000
/** The lines that are sent before each fault, and after the last one. */
const PARTS: string[][] = Array.from({ length: FAULTS.length + 1 }, (_, part) =>
  Array.from({ length: 2000 }, (_, i) => [7, 31, 101].map(size => `word-${(i * i + part) % size}`).join(' '))
)
const WORDS: string[] = PARTS.flat().flatMap(line => line.split(' '))

/** The counts that were written for each word, in their order. */
type Output = Record<string, number[]>

interface Program {
  classPath: string[]
  classes: string
}

export const streams: Suite = {
  name: 'streams',
  settings,
  nodes: 3,
  async run(target, checks) {
    const { tools } = target
    if (tools === undefined) return checks.skip('all', noTools)
    const jars = classPathOf('streams')
    if (jars === undefined) return checks.skip('all', notBuilt('streams'))
    const program = { classPath: [...(await kafkaJars(tools)), ...jars], classes: join(target.scratch, 'classes') }
    await compileJava(['WordCount'], program.classPath, program.classes)
    const expected: Output = {}
    for (const word of WORDS) append(expected, word, (expected[word]?.length ?? 0) + 1)
    const checkBoth = async (where: string, on: Target): Promise<void> => {
      for (const protocol of PROTOCOLS) {
        const count = async () =>
          assert.deepEqual(
            await countWords({ ...on, tag: `${on.tag}-${protocol}` }, tools, program, protocol),
            expected
          )
        await checks.check(titleOf(where, protocol), count, { limitMs: 600_000 })
      }
    }
    await checkBoth('this broker', target)
    // The run on Apache Kafka only proves the expected output.
    if (target.fast || !PROTOCOLS.some(protocol => checks.wants(titleOf('Apache Kafka', protocol)))) return
    const scratch = join(target.scratch, 'kafka')
    const kafka = await startBroker({ kind: 'kafka', program: tools.program }, scratch, settings)
    await checkBoth('Apache Kafka', { ...target, ...kafka, scratch, kind: 'kafka' })
    await kafka.stop()
  }
}

function titleOf(where: string, protocol: Protocol): string {
  return `${where}, group.protocol=${protocol}: each word is counted exactly once`
}

function append(output: Output, word: string, count: number): void {
  output[word] ??= []
  output[word].push(count)
}

async function countWords(
  target: Target,
  tools: Tools,
  { classPath, classes }: Program,
  protocol: Protocol
): Promise<Output> {
  const { bootstrap, nodes, scratch, tag } = target
  const topic = `${tag}-counts`
  await createTopics(bootstrap, [`${tag}-lines`, topic], PARTITIONS)
  const store = join(scratch, protocol)
  const launch = (folder: string, setting: string): ChildProcess =>
    launchJava('WordCount', classPath, [bootstrap, tag, folder, setting], { classes, output: `${folder}.out` })
  // With the classic protocol the application is a static member, so after a kill it can rejoin without waiting for the
  // old session to expire.
  const start = (): ChildProcess =>
    launch(store, protocol === 'classic' ? 'group.instance.id=counter' : 'group.protocol=streams')
  const second = protocol === 'streams' ? launch(`${store}-second`, 'group.protocol=streams') : null
  const reader = startReader(bootstrap, topic, tools)
  let application = start()
  try {
    for (const [i, part] of PARTS.entries()) {
      if (second) await untilStandbys(target)
      const before = await endOf(bootstrap, topic)
      await send(
        patientKafka(bootstrap),
        `${tag}-lines`,
        part.map(value => ({ value }))
      )
      // Markers alone cannot advance the end offsets by 100, so this shows that the application is writing records.
      await until('new output', LIMIT_MS, async () => (await endOf(bootstrap, topic)) > before + 100 || undefined)
      const fault = FAULTS[i]
      if (fault === 'kill all brokers') {
        // Kafka's start can outlast the 10 s of a transaction, and it then ends the application with INVALID_TXN_STATE.
        const killed = target.kind === 'kafka' ? [] : nodes
        await Promise.all(killed.map(node => node.kill()))
        await Promise.all(killed.map(node => node.start()))
      } else if (fault !== undefined) {
        await stop(application, fault === 'restart' ? 'SIGTERM' : 'SIGKILL')
        if (fault === 'kill and delete the store') rmSync(store, { recursive: true })
        application = start()
      }
      const count = ((i + 1) * WORDS.length) / PARTS.length
      await until(`${count} counts`, LIMIT_MS, () => Object.values(reader.output).flat().length >= count || undefined)
    }
    if (second) await describeWithTools(target, tools)
    await stop(application, 'SIGTERM')
    if (second) {
      await stop(second, 'SIGTERM')
      await deleteWithTools(target, tools)
    }
    // Appends an end record to each partition. Once the reader has received the end records, it has read all output of
    // the application.
    const ends = Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, key: 'end', value: '0' }))
    await send(patientKafka(bootstrap), topic, ends)
    await until('the end of the output', LIMIT_MS, () => reader.output.end?.length === PARTITIONS || undefined)
    const hidden = (await endOf(bootstrap, topic)) - WORDS.length - PARTITIONS
    console.log(`        ${WORDS.length} words; ${hidden} offsets of the output are aborted records and markers`)
    const { end: _, ...output } = reader.output
    return output
  } finally {
    end(application)
    if (second) end(second)
    end(reader.child)
  }
}

async function stop(application: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  assert.equal(application.exitCode, null, 'the application has ended by itself')
  end(application, signal)
  await once(application, 'exit')
}

function startReader(bootstrap: string, topic: string, tools: Tools): { child: ChildProcess; output: Output } {
  const args = `--topic ${topic} --from-beginning --isolation-level read_committed --formatter-property print.key=true`
  const child = tools.launch('kafka-console-consumer', ['--bootstrap-server', bootstrap, ...args.split(' ')])
  const output: Output = {}
  child.stderr?.resume()
  onLines(child, line => {
    const [, word, count] = /^(\S+)\t(\d+)$/.exec(line) ?? []
    if (word !== undefined) append(output, word, Number(count))
  })
  return { child, output }
}

/** The sum of the high watermarks. */
function endOf(bootstrap: string, name: string): Promise<number> {
  const partitions = Array.from({ length: PARTITIONS }, (_, partitionIndex) => ({ partitionIndex, timestamp: -1 }))
  return until(`the leaders of ${name}`, LIMIT_MS, async () => {
    const request = { replicaId: -1, topics: [{ name, partitions }] }
    const responses = await sendToEach(bootstrap, listOffsets, 7, request).catch(() => []) // A broker may be starting.
    const led = responses.flatMap(each => each.topics[0]?.partitions ?? []).filter(each => each.errorCode === 0)
    return led.length === PARTITIONS ? led.reduce((sum, each) => sum + each.offset, 0) : undefined
  })
}
