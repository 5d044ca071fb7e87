// Starts broker processes, waits until they are ready, and ends them by their process ids, even after Ctrl-C. A
// `Launch` contains only plain data, so it can be sent to the load process, which also starts brokers.
import { type ChildProcess, execFile } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { pause } from '../../../clients/cluster/pause.ts'
import { type NodeProgram, ServerProcess } from '../../harness/server-process.ts'
import { setFlags } from '../../program.ts'
import { CannotRun, type Lives } from '../workload.ts'

/** How to start brokers of one kind. */
export interface Launch extends Required<NodeProgram> {
  readonly settings: readonly string[]
}

export const SAME_FOR_BOTH = ['group.initial.rebalance.delay.ms=0']
const lastResorts = new Set<() => void>()
process.on('exit', () => {
  // Run the cleanup functions in reverse order of registration. A directory's cleanup is registered before the cleanups
  // of the processes that use it, so the processes are killed before the directory is removed.
  for (const each of [...lastResorts].reverse()) {
    try {
      each()
    } catch (error) {
      console.error(error)
    }
  }
})
// The listeners stay, because a second signal would otherwise end the process before it has cleaned up.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130))

/** Registers a function that runs when this process ends. The returned function cancels the registration. */
export function atWorst(end: () => void): () => void {
  lastResorts.add(end)
  return () => lastResorts.delete(end)
}

export function freshDirectory(parent: string): string {
  mkdirSync(parent, { recursive: true })
  const made = mkdtempSync(join(parent, 'moldau-bench-'))
  atWorst(() => rmSync(made, { recursive: true, force: true, maxRetries: 3 }))
  return made
}

export async function ended(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const gone = once(child, 'exit')
  child.kill(signal)
  await gone
}

/** Waits until the process prints "ready on HOST:PORT". Returns the address. */
export async function readyOn(child: ChildProcess): Promise<string> {
  const [, port] = await said(child, /ready on (?:localhost|127\.0\.0\.1):(\d+)/)
  return `127.0.0.1:${port}`
}

export async function said(child: ChildProcess, what: RegExp): Promise<RegExpExecArray> {
  return await new Promise((ready, reject) => {
    let printed = ''
    child.stdout?.on('data', chunk => {
      printed += chunk
      const found = what.exec(printed)
      if (found !== null) ready(found)
    })
    child.once('exit', code => reject(new Error(`the broker ended with code ${code} before it was ready`)))
  })
}

/** Starts a node, which ends with this process at the latest. */
export function startNode(command: readonly string[], output: string, env: Record<string, string> = {}): ServerProcess {
  const node = new ServerProcess(command, { env, output, sharesSession: true })
  const forget = atWorst(() => node.child.kill('SIGKILL'))
  node.child.once('exit', forget)
  return node
}

/** Starts one broker, with its output and data in `directory`. */
export function startMoldau(launch: Launch, directory: string, settings: readonly string[]): ServerProcess {
  const own = [`log.dirs=${join(directory, 'data')}`, 'moldau.http.listener=off', 'moldau.log.level=warn']
  const flags = setFlags([...own, ...SAME_FOR_BOTH, ...settings, ...launch.settings])
  return startNode([process.execPath, ...launch.flags, launch.program, 'start', ...flags], join(directory, 'output'))
}

/** Apache Kafka with the data of its nodes in one directory. It is controlled with `PROGRAM start DIR -n COUNT -p PORT
 *  -s key=value`, `PROGRAM stop DIR [ID]` and `PROGRAM restart DIR ID`. */
export class KafkaHome {
  readonly #program: string
  readonly #directory: string
  readonly #pids = new Map<number, number>()

  constructor(program: string, directory: string) {
    this.#program = program
    this.#directory = directory
    atWorst(() => {
      for (const pid of this.#pids.values()) {
        try {
          process.kill(pid, 'SIGKILL')
        } catch {}
      }
    })
  }

  /** Throws if the node was stopped. */
  pidOf(nodeId: number): number {
    const pid = this.#pids.get(nodeId)
    if (pid === undefined) throw new Error(`node ${nodeId} of Apache Kafka does not run`)
    return pid
  }

  /** The process of the first node. */
  get pid(): number {
    return this.#pids.get(1) ?? Number.NaN
  }

  get isRunning(): boolean {
    return existsSync(`/proc/${this.pid}/stat`)
  }

  async start(port: number, settings: readonly string[], count = 1): Promise<void> {
    const words = [...SAME_FOR_BOTH, ...settings].flatMap(each => ['-s', each])
    await this.#call('start', this.#directory, '-n', String(count), '-p', String(port), ...words)
    for (let nodeId = 1; nodeId <= count; nodeId++) this.#running(nodeId)
  }

  async restart(nodeId = 1): Promise<void> {
    await this.#call('restart', this.#directory, String(nodeId))
    this.#running(nodeId)
  }

  /** Stops one node, or all. */
  async stop(nodeId?: number): Promise<void> {
    await this.#call('stop', this.#directory, ...(nodeId === undefined ? [] : [String(nodeId)]))
    if (nodeId === undefined) this.#pids.clear()
    else this.#pids.delete(nodeId)
  }

  /** Ends the first node. It is not a child of this process, so there is no exit event. Poll until it has exited. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (this.isRunning) process.kill(this.pid, signal)
    while (this.isRunning) await pause(5)
    this.#pids.delete(1)
  }

  #running(nodeId: number): void {
    this.#pids.set(nodeId, Number(readFileSync(join(this.#directory, `${nodeId}.pid`), 'utf8')))
  }

  async #call(...words: string[]): Promise<void> {
    await promisify(execFile)(resolve(this.#program), words)
  }
}

export function livesOf(launch: Launch): Lives {
  if (launch.kind === 'kafka') {
    return {
      prepare: async (directory, port) => {
        const home = new KafkaHome(launch.program, directory)
        await home.start(port, launch.settings)
        await home.stop()
      },
      launch: async (directory, _port, own = []) => {
        if (own.length > 0) throw new CannotRun('the row needs settings that only moldau has')
        const home = new KafkaHome(launch.program, directory)
        await home.restart()
        return { pid: home.pid, isRunning: () => home.isRunning, end: signal => home.end(signal) }
      }
    }
  }
  return {
    prepare: async () => {},
    launch: async (directory, port, own = []) => {
      const node = startMoldau(launch, directory, [`listeners=PLAINTEXT://127.0.0.1:${port}`, ...own])
      return {
        pid: node.child.pid as number,
        isRunning: () => node.isRunning,
        end: signal => ended(node.child, signal)
      }
    }
  }
}
