// Nodes of moldau or Apache Kafka, each with a file of settings and an environment of its own.
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { nodeCommand, type ServerProcess } from '../../harness/server-process.ts'
import { kafkaJars } from '../../kafka/java-program.ts'
import { run } from '../../kafka/process.ts'
import { SHORT_LIVED_JVM } from '../../kafka/tools.ts'
import { type Launch, startNode } from './launch.ts'

const CLUSTER_ID = 'aGFsZi1icm9rZW4tbm9kZQ'
/** As in Kafka's own start script. */
const JVM = ['-Xmx1g', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20', '-XX:InitiatingHeapOccupancyPercent=35']

export interface NodeProcessesOptions {
  readonly launch: Launch
  readonly ids: readonly number[]
  readonly directory: string
  /** For the output of the nodes. */
  readonly logs: string
  readonly settingsOf: (id: number) => string[]
  readonly environmentOf: (id: number) => Record<string, string>
  /** Returns the command that runs `command` on the machine of a node. */
  readonly commandOn: (id: number, command: string[]) => readonly string[]
}

export class NodeProcesses {
  readonly #o: NodeProcessesOptions
  readonly #processes = new Map<number, ServerProcess>()
  #classPath = ''

  constructor(options: NodeProcessesOptions) {
    this.#o = options
  }

  get pids(): number[] {
    return [...this.#processes.values()].flatMap(({ child }) => child.pid ?? [])
  }

  async startAll(): Promise<void> {
    const { launch, logs, ids, settingsOf } = this.#o
    mkdirSync(logs, { recursive: true })
    for (const id of ids) writeFileSync(this.#fileOf(id), settingsOf(id).join('\n'))
    if (launch.kind === 'kafka') {
      this.#classPath = (await kafkaJars(launch)).join(delimiter)
      await Promise.all(ids.map(id => this.#format(id)))
    }
    for (const id of ids) this.start(id)
  }

  start(id: number): void {
    const { launch, logs, commandOn, environmentOf } = this.#o
    const file = this.#fileOf(id)
    const command =
      launch.kind === 'kafka'
        ? ['java', ...JVM, '-cp', this.#classPath, 'kafka.Kafka', file]
        : nodeCommand(launch, file)
    this.#processes.set(id, startNode(commandOn(id, command), join(logs, `${id}.log`), environmentOf(id)))
  }

  async kill(id: number): Promise<void> {
    const node = this.#processes.get(id)
    this.#processes.delete(id)
    await node?.end('SIGKILL')
  }

  /** Returns the function that resumes the node. */
  freeze(id: number): () => void {
    const child = this.#processes.get(id)?.child
    child?.kill('SIGSTOP')
    return () => child?.kill('SIGCONT')
  }

  /** One line for each node that has ended by itself. */
  get deaths(): string[] {
    return [...this.#processes]
      .filter(([, node]) => !node.isRunning)
      .map(([id, node]) => `node ${id} has ended: ${node.output.trim().split('\n').at(-1)}`)
  }

  #fileOf(id: number): string {
    return join(this.#o.directory, `${id}.properties`)
  }

  async #format(id: number): Promise<void> {
    const tool = [...SHORT_LIVED_JVM.split(' '), '-cp', this.#classPath, 'kafka.tools.StorageTool']
    const { code, stdout, stderr } = await run('java', [...tool, 'format', '-t', CLUSTER_ID, '-c', this.#fileOf(id)])
    if (code !== 0) throw new Error(`node ${id} was not formatted: ${stdout}${stderr}`)
  }
}
