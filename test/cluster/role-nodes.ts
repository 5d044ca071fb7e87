// Real node processes, each with its own process.roles. A test configures and starts them one by one.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nodeCommand, ServerProcess } from '../../scripts/harness/server-process.ts'
import { run } from '../../scripts/kafka/process.ts'
import { keepLog } from '../harness/logs.ts'
import { freePorts } from '../harness/ports.ts'
import { CLI } from '../harness/processes.ts'
import { until } from '../harness/waiting.ts'
import { withSlashes } from '../systems.ts'

const LISTENERS = ['broker', 'controller', 'http', 'spare'] as const
const NODES = 5
/** The test runner's hooks would slow down each start. */
const env = { NODE_OPTIONS: '', NODE_V8_COVERAGE: '', KAFKA_OPTS: '-Xmx256m -XX:TieredStopAtLevel=1' }

export class RoleNodes {
  readonly home: string
  readonly #ports: readonly number[]
  readonly #running = new Map<number, ServerProcess>()

  private constructor(home: string, ports: readonly number[]) {
    this.home = home
    this.#ports = ports
  }

  static async in(home: string): Promise<RoleNodes> {
    mkdirSync(home, { recursive: true })
    return new RoleNodes(home, await freePorts(NODES * LISTENERS.length))
  }

  port(nodeId: number, listener: (typeof LISTENERS)[number]): number {
    return this.#ports[(nodeId - 1) * LISTENERS.length + LISTENERS.indexOf(listener)]!
  }

  address(nodeId: number, listener: (typeof LISTENERS)[number]): string {
    return `127.0.0.1:${this.port(nodeId, listener)}`
  }

  file(nodeId: number): string {
    return join(this.home, `${nodeId}.properties`)
  }

  directory(nodeId: number): string {
    return join(this.home, `data-${nodeId}`)
  }

  /** `bootstrap` contains the ids of the controllers that the node asks for the leader. */
  configure(nodeId: number, roles: string, bootstrap: readonly number[], ...more: string[]): void {
    const listeners = [
      ...(roles.includes('broker') ? [`PLAINTEXT://${this.address(nodeId, 'broker')}`] : []),
      ...(roles.includes('controller') ? [`CONTROLLER://${this.address(nodeId, 'controller')}`] : [])
    ]
    const lines = [
      `node.id=${nodeId}`,
      `process.roles=${roles}`,
      `listeners=${listeners}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=${bootstrap.map(id => this.address(id, 'controller'))}`,
      `log.dirs=${withSlashes(this.directory(nodeId))}`
    ]
    writeFileSync(this.file(nodeId), `${[...lines, ...more].join('\n')}\n`)
  }

  /**
   * Starts moldau's `program`, or Apache Kafka with the program `kafka`. Resolves with the output as soon as the output matches
   * `ready`. `preload` is the URL of a module that moldau loads first.
   */
  async start(nodeId: number, { kafka = '', program = CLI, preload = '', ready = /is ready/ } = {}): Promise<string> {
    const node = this.#launch(nodeId, { kafka, program, preload })
    await until(() => node.hasPrinted(ready), `node ${nodeId} is ready`)
    return node.output
  }

  /** Starts a node that is expected to exit by itself, and returns its output. */
  refusedStart(nodeId: number): Promise<string> {
    this.#launch(nodeId, { kafka: '', program: CLI, preload: '' })
    return this.exit(nodeId)
  }

  #launch(nodeId: number, { kafka, program, preload }: Record<'kafka' | 'program' | 'preload', string>): ServerProcess {
    const file = this.file(nodeId)
    const output = `${file}.out`
    rmSync(output, { force: true })
    const flags = preload ? ['--import', preload] : []
    const command = nodeCommand({ kind: kafka ? 'kafka' : 'moldau', program: kafka || program, flags }, file)
    const node = new ServerProcess(command, { env, output })
    node.child.once('exit', () => keepLog(`node ${nodeId}`, node.output))
    this.#running.set(nodeId, node)
    return node
  }

  /** Waits until the node has exited by itself, and returns its output. */
  async exit(nodeId: number): Promise<string> {
    const node = this.#running.get(nodeId)!
    await until(() => node.child.exitCode !== null, `node ${nodeId} exits`)
    return node.output
  }

  freeze(nodeId: number): void {
    this.#running.get(nodeId)?.child.kill('SIGSTOP')
  }

  /** Resolves with the exit code. */
  async end(nodeId: number, signal: NodeJS.Signals): Promise<number | null> {
    const node = this.#running.get(nodeId)
    this.#running.delete(nodeId)
    return (await node?.end(signal)) ?? null
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map(nodeId => this.end(nodeId, 'SIGKILL')))
  }
}

/** Runs a command, and returns all that it has printed. */
export async function moldau(...words: string[]): Promise<string> {
  const { stdout, stderr } = await run(process.execPath, [CLI, ...words], { env })
  return stdout + stderr
}
