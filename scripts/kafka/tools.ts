// Calls Kafka's command-line tools by the names of their scripts, through the launcher (launcher.ts). All calls share one
// JVM (ToolServer.java). If a tool exceeds its timeout, this JVM is terminated, and the next call starts another one.
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { end, launch, type Outcome, onLines, run } from './process.ts'

const mainClasses = {
  'kafka-acls': 'org.apache.kafka.tools.AclCommand',
  'kafka-broker-api-versions': 'org.apache.kafka.tools.BrokerApiVersionsCommand',
  'kafka-cluster': 'org.apache.kafka.tools.ClusterTool',
  'kafka-configs': 'org.apache.kafka.tools.ConfigCommand',
  'kafka-console-consumer': 'org.apache.kafka.tools.consumer.ConsoleConsumer',
  'kafka-console-producer': 'org.apache.kafka.tools.ConsoleProducer',
  'kafka-consumer-groups': 'org.apache.kafka.tools.consumer.group.ConsumerGroupCommand',
  'kafka-consumer-perf-test': 'org.apache.kafka.tools.ConsumerPerformance',
  'kafka-delegation-tokens': 'org.apache.kafka.tools.DelegationTokenCommand',
  'kafka-delete-records': 'org.apache.kafka.tools.DeleteRecordsCommand',
  'kafka-dump-log': 'org.apache.kafka.tools.DumpLogSegments',
  'kafka-e2e-latency': 'org.apache.kafka.tools.EndToEndLatency',
  'kafka-features': 'org.apache.kafka.tools.FeatureCommand',
  'kafka-get-offsets': 'org.apache.kafka.tools.GetOffsetShell',
  'kafka-groups': 'org.apache.kafka.tools.GroupsCommand',
  'kafka-leader-election': 'org.apache.kafka.tools.LeaderElectionCommand',
  'kafka-log-dirs': 'org.apache.kafka.tools.LogDirsCommand',
  'kafka-metadata-quorum': 'org.apache.kafka.tools.MetadataQuorumCommand',
  'kafka-producer-perf-test': 'org.apache.kafka.tools.ProducerPerformance',
  'kafka-reassign-partitions': 'org.apache.kafka.tools.reassign.ReassignPartitionsCommand',
  'kafka-replica-verification': 'org.apache.kafka.tools.ReplicaVerificationTool',
  'kafka-share-groups': 'org.apache.kafka.tools.consumer.group.ShareGroupCommand',
  'kafka-streams-groups': 'org.apache.kafka.tools.streams.StreamsGroupCommand',
  'kafka-topics': 'org.apache.kafka.tools.TopicCommand',
  'kafka-transactions': 'org.apache.kafka.tools.TransactionsCommand',
  'kafka-verifiable-consumer': 'org.apache.kafka.tools.VerifiableConsumer',
  'kafka-verifiable-producer': 'org.apache.kafka.tools.VerifiableProducer'
} as const

/** Flags for a JVM that runs too briefly to gain from the optimizing compiler, and whose classes need no
 *  verification. They halve the time of a start. */
export const SHORT_LIVED_JVM =
  '-Xmx512m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:+UnlockDiagnosticVMOptions -XX:-BytecodeVerificationRemote'

const ownPrograms = ['ToolServer', 'VerifiableConsumers'] as const

export type ToolName = keyof typeof mainClasses

function shortLived(flags = ''): Record<string, string> {
  return { KAFKA_OPTS: `${SHORT_LIVED_JVM} ${flags} ${process.env.KAFKA_OPTS ?? ''}` }
}

interface Waiting {
  resolve: (outcome: Outcome) => void
  timer: NodeJS.Timeout
}

export class Tools {
  readonly program: string
  #classes: Promise<string> | undefined
  #server: ChildProcess | undefined
  #waiting = new Map<string, Waiting>()
  #tail: Promise<unknown> = Promise.resolve()
  #next = 0

  constructor(program: string) {
    this.program = program
  }

  /** The launcher may download Kafka when it is first called. Calling it here keeps the download from counting towards
   *  the timeout of a check. */
  async install(): Promise<void> {
    const { code, stderr } = await run(this.program, ['install'], { limitMs: 600_000 })
    if (code !== 0) throw new Error(`Apache Kafka could not be installed:\n${stderr}`)
  }

  /** Calls a tool in the shared JVM. The calls run one after the other. */
  call(tool: ToolName, args: string[], options: { input?: string; limitMs?: number } = {}): Promise<Outcome> {
    const answer = this.#tail.then(() => this.#request(mainClasses[tool], args, options))
    this.#tail = answer.catch(() => undefined)
    return answer
  }

  /** Sets a system property of the shared JVM. */
  async setProperty(name: string, value: string): Promise<void> {
    await this.#tail
    await this.#request('property', [name, value], {})
  }

  /** Like `call`, but throws if the exit code is not 0. Returns the output of the tool. */
  async ok(tool: ToolName, args: string[], options: { input?: string; limitMs?: number } = {}): Promise<string> {
    const outcome = await this.call(tool, args, options)
    if (outcome.code === 0 && !outcome.timedOut) return outcome.stdout
    const how = outcome.timedOut ? 'was not done within its limit' : `ended with status ${outcome.code}`
    throw new Error(`${tool} ${args.join(' ')} ${how}\n${outcome.stdout}\n${outcome.stderr}`)
  }

  /** Like `ok`, but in a process of its own. Needed for tools that finish their work only when their JVM
   *  ends. */
  async alone(tool: ToolName, args: string[], limitMs = 60_000): Promise<string> {
    const outcome = await run(this.program, [mainClasses[tool], ...args], { limitMs, env: shortLived() })
    if (outcome.code === 0) return outcome.stdout
    throw new Error(`${tool} ${args.join(' ')}: status ${outcome.code}\n${outcome.stdout}\n${outcome.stderr}`)
  }

  /** Starts a tool that runs until it is stopped, in a process of its own. */
  launch(tool: ToolName, args: string[]): ChildProcess {
    return launch(this.program, [mainClasses[tool], ...args], { env: shortLived() })
  }

  stop(): void {
    if (this.#server !== undefined) end(this.#server)
    this.#server = undefined
  }

  async #request(name: string, args: string[], options: { input?: string; limitMs?: number }): Promise<Outcome> {
    const server = this.#server ?? (await this.#start())
    const id = String(++this.#next)
    return await new Promise(resolve => {
      const timer = setTimeout(() => {
        this.#waiting.delete(id)
        this.stop()
        resolve({ code: null, stdout: '', stderr: '', timedOut: true })
      }, options.limitMs ?? 60_000)
      this.#waiting.set(id, { resolve, timer })
      const words = [options.input ?? '', ...args].map(word => `.${Buffer.from(word).toString('base64')}`)
      server.stdin?.write(`${[id, name, ...words].join(' ')}\n`)
    })
  }

  /** Starts one of the Java programs beside this file. */
  async launchOwn(name: (typeof ownPrograms)[number]): Promise<ChildProcess> {
    this.#classes ??= compile()
    const classes = await this.#classes
    const child = launch(this.program, [`org.apache.kafka.interop.${name}`], {
      env: shortLived(`-Xbootclasspath/a:${classes}`)
    })
    child.stderr?.setEncoding('utf8').on('data', (text: string) => process.stderr.write(text))
    return child
  }

  async #start(): Promise<ChildProcess> {
    const server = await this.launchOwn('ToolServer')
    this.#server = server
    onLines(server, line => {
      if (line.startsWith('RESPONSE ')) this.#answer(line)
    })
    server.stdin?.on('error', () => {}) // The handler of 'exit' ends the calls that wait.
    server.once('exit', () => this.#ended(server))
    return server
  }

  #answer(line: string): void {
    const [, id = '', status = '', stdout = '.', stderr = '.'] = line.split(' ')
    const waiting = this.#waiting.get(id)
    if (waiting === undefined) return
    clearTimeout(waiting.timer)
    this.#waiting.delete(id)
    const text = (word: string) => Buffer.from(word.slice(1), 'base64').toString()
    waiting.resolve({ code: Number(status), stdout: text(stdout), stderr: text(stderr), timedOut: false })
  }

  #ended(server: ChildProcess): void {
    if (this.#server !== server) return
    this.#server = undefined
    for (const { resolve, timer } of this.#waiting.values()) {
      clearTimeout(timer)
      resolve({ code: null, stdout: '', stderr: 'the virtual machine of the tools ended', timedOut: false })
    }
    this.#waiting.clear()
  }
}

/** Compiles the Java programs of this folder into a temporary folder, which is then added to the boot class path. */
async function compile(): Promise<string> {
  const classes = mkdtempSync(join(tmpdir(), 'moldau-tools-'))
  await compileJava(ownPrograms, [], classes)
  return classes
}

export const sourceOf = (name: string): string => resolve(`test/interop/programs/${name}.java`)

/** Compiles programs into the folder `classes`. A start from the source costs two seconds of processor time more. */
export async function compileJava(names: readonly string[], classPath: string[], classes: string): Promise<void> {
  const flags = SHORT_LIVED_JVM.split(' ').map(flag => `-J${flag}`)
  const paths = [classes, ...classPath].join(delimiter)
  const words = [...flags, '-proc:none', '-cp', paths, '-d', classes, ...names.map(sourceOf)]
  const { code, stderr } = await run('javac', words, { limitMs: 300_000 })
  if (code !== 0) throw new Error(`javac: ${stderr}`)
}
