// Real node processes, each with its own process.roles. A test configures and starts them one by one.

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { end, launch, run } from '../../scripts/kafka/process.ts'
import { keepLog } from '../harness/logs.ts'
import { freePorts } from '../harness/ports.ts'
import { CLI } from '../harness/processes.ts'
import { eventually } from '../harness/waiting.ts'
import { withSlashes } from '../systems.ts'

const LISTENERS = ['broker', 'controller', 'http', 'spare'] as const
const NODES = 5
/** The test runner's hooks would slow down each start. */
const env = { NODE_OPTIONS: '', NODE_V8_COVERAGE: '', KAFKA_OPTS: '-Xmx256m -XX:TieredStopAtLevel=1' }

export class RoleNodes {
  readonly home: string
  readonly #ports: readonly number[]
  readonly #running = new Map<number, { readonly child: ChildProcess; readonly ended: Promise<unknown> }>()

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
   * Starts moldau, or Apache Kafka with the program `kafka`. Resolves with the output as soon as the output matches
   * `ready`. `preload` is the URL of a module that moldau loads first.
   */
  async start(nodeId: number, { kafka = '', preload = '', ready = /is ready/ } = {}): Promise<string> {
    const file = this.file(nodeId)
    const output = `${file}.out`
    rmSync(output, { force: true })
    const child = kafka
      ? launch(kafka, ['kafka.Kafka', file], { env, output })
      : launch(process.execPath, [...(preload ? ['--import', preload] : []), CLI, 'start', file], { env, output })
    child.once('exit', () => keepLog(`node ${nodeId}`, readFileSync(output, 'utf8')))
    this.#running.set(nodeId, { child, ended: once(child, 'exit') })
    const read = (): string => {
      const text = readFileSync(output, 'utf8')
      if (child.exitCode !== null) throw new Error(text.slice(-3000))
      return text
    }
    return await eventually(read, text => ready.test(text), { what: `node ${nodeId} is ready` })
  }

  freeze(nodeId: number): void {
    this.#running.get(nodeId)?.child.kill('SIGSTOP')
  }

  /** Resolves with the exit code. */
  async end(nodeId: number, signal: NodeJS.Signals): Promise<number | null> {
    const node = this.#running.get(nodeId)
    this.#running.delete(nodeId)
    if (node) end(node.child, signal)
    await node?.ended
    return node?.child.exitCode ?? null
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
