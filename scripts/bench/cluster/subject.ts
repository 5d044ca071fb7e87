// The subject of the cluster benchmark: a cluster of three brokers, behind one interface. The brokers are either moldau
// processes, or Apache Kafka processes that a separate program starts.
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { LocalCluster } from '../../../clients/launch/processes/cluster.ts'
import { layOutAnywhere, reserveRange } from '../../../clients/launch/processes/layout.ts'
import { type Place, Watch } from '../../../clients/launch/processes/watch.ts'
import { cpuSecondsOf } from '../accounts.ts'

export interface Subject {
  readonly name: string
  readonly places: readonly Place[]
  readonly watch: Watch
  /** CPU time that all three brokers have used so far, in seconds. */
  cpuSeconds(): number
  /** Sends SIGKILL. Resolves when the signal was sent, not when the process has ended. */
  kill(nodeId: number): Promise<void>
  pause(nodeId: number): Promise<void>
  resume(nodeId: number): Promise<void>
  /** Sends SIGTERM. Resolves when the process has ended. */
  stop(nodeId: number): Promise<void>
  /** Starts the node on its data directory. Resolves before the node is ready. */
  start(nodeId: number): Promise<void>
  /** Called when the cluster has recovered from all injected faults. If a broker is fenced after this call, the fencing
   *  counts as unexplained, unless a new fault was injected into that broker. */
  healed(): void
  /** Brokers that were fenced although no fault was injected into them. Null if this cannot be determined. */
  unexplained(): readonly string[] | null
  /** Ends all processes and removes their files. */
  end(): Promise<void>
}

const COUNT = 3

/** Scans the brokers' log output, and collects the brokers that were fenced although no fault was injected into
 *  them. */
export class FencingCount {
  readonly unexplained: string[] = []
  readonly #struck = new Set<number>()

  struck(nodeId: number): void {
    this.#struck.add(nodeId)
  }

  healed(): void {
    this.#struck.clear()
  }

  readonly onLine = (nodeId: number, line: string): void => {
    if (!line.includes('"broker-session-expired"')) return
    const { brokerId, why } = JSON.parse(line) as { brokerId: number; why: string }
    if (!this.#struck.has(brokerId)) this.unexplained.push(`broker ${brokerId} (${why}, in the log of node ${nodeId})`)
  }
}

export async function startMoldau(settings: readonly string[]): Promise<Subject> {
  const directory = mkdtempSync(join(tmpdir(), 'moldau-bench-'))
  const nodes = await layOutAnywhere({ directory, brokers: COUNT, set: settings })
  const fencings = new FencingCount()
  const cluster = new LocalCluster({
    nodes,
    command: [process.execPath, resolve(import.meta.dirname, '../../../bin/moldau.cjs')],
    onLine: fencings.onLine,
    onFailed: (nodeId, reason) => console.error(`node ${nodeId} ended by itself: ${reason}`)
  })
  await cluster.start()
  return {
    name: 'moldau',
    places: nodes,
    watch: cluster.watch,
    cpuSeconds: () => cluster.processes.reduce((sum, { pid }) => sum + (pid === null ? 0 : cpuSecondsOf(pid)), 0),
    kill: async nodeId => {
      fencings.struck(nodeId)
      void cluster.process(nodeId).kill()
    },
    pause: async nodeId => {
      fencings.struck(nodeId)
      cluster.process(nodeId).pause()
    },
    resume: async nodeId => cluster.process(nodeId).resume(),
    stop: nodeId => {
      fencings.struck(nodeId)
      return cluster.process(nodeId).stop()
    },
    start: async nodeId => {
      // Wait for the old process to exit: it may still be running just after SIGKILL.
      await cluster.process(nodeId).kill()
      void cluster.process(nodeId).start()
    },
    healed: () => fencings.healed(),
    unexplained: () => fencings.unexplained,
    end: async () => {
      await cluster.stop()
      rmSync(directory, { recursive: true, force: true })
    }
  }
}

/** Starts Apache Kafka through `program`, an external script that manages the brokers. It is called as `PROGRAM start
 *  DIR -n 3 -p PORT -s key=value ...`, `PROGRAM stop DIR [ID]` and `PROGRAM restart DIR ID`. */
export async function startKafka(program: string, name: string, settings: readonly string[]): Promise<Subject> {
  const directory = mkdtempSync(join(tmpdir(), 'kafka-bench-'))
  const call = async (...words: string[]): Promise<void> => {
    await promisify(execFile)(program, words)
  }
  const port = await reserveRange(COUNT)
  // The program starts the brokers in the background and exits. The brokers must not inherit the program's output pipe,
  // because this call returns only when that pipe is closed.
  await call('start', directory, '-n', String(COUNT), '-p', String(port), ...settings.flatMap(each => ['-s', each]))
  const places = Array.from({ length: COUNT }, (_, index) => ({
    nodeId: index + 1,
    host: '127.0.0.1',
    port: port + index
  }))
  const pidOf = (nodeId: number): number => Number(readFileSync(join(directory, `${nodeId}.pid`), 'utf8'))
  const signal = (nodeId: number, name: NodeJS.Signals) => process.kill(pidOf(nodeId), name)
  const watch = new Watch()
  return {
    name,
    places,
    watch,
    cpuSeconds: () => places.reduce((sum, { nodeId }) => sum + cpuSecondsOf(pidOf(nodeId)), 0),
    kill: async nodeId => void signal(nodeId, 'SIGKILL'),
    pause: async nodeId => void signal(nodeId, 'SIGSTOP'),
    resume: async nodeId => void signal(nodeId, 'SIGCONT'),
    stop: nodeId => call('stop', directory, String(nodeId)),
    start: nodeId => call('restart', directory, String(nodeId)),
    healed: () => {},
    unexplained: () => null,
    end: async () => {
      watch.close()
      await call('stop', directory)
      rmSync(directory, { recursive: true, force: true })
    }
  }
}

/** Waits until all brokers know each other and every replica is in sync. */
export async function whole(subject: Subject, limitMs = 180_000): Promise<void> {
  const end = performance.now() + limitMs
  for (;;) {
    const views = await Promise.all(subject.places.map(place => subject.watch.view(place)))
    const isWhole = views.every(
      view =>
        view !== null &&
        view.brokers.length === COUNT &&
        view.partitions.every(each => each.leaderId >= 0 && each.isr.length === each.replicas.length)
    )
    if (isWhole) return
    if (performance.now() > end) throw new Error(`${subject.name}: not all replicas are in sync after ${limitMs} ms`)
    await new Promise(done => setTimeout(done, 100))
  }
}

export async function controllerOf(subject: Subject): Promise<number> {
  for (;;) {
    const found = await subject.watch.first(subject.places, place => subject.watch.controller(place))
    if (found !== null) return found
    await new Promise(done => setTimeout(done, 50))
  }
}
