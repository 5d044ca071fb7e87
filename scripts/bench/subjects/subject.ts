// The subjects of the benchmark: moldau from a build folder, Apache Kafka, an already running broker, and the floor.
// The floor is a baseline process that only moves bytes (floor.ts).
import { type ChildProcess, fork } from 'node:child_process'
import { existsSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { freePort } from '../../../clients/launch/processes/free-ports.ts'
import type { Durability, Nodes, Row, Scene } from '../workload.ts'
import { atWorst, ended, freshDirectory, KafkaHome, type Launch, readyOn, startMoldau } from './launch.ts'
import { SecuredBrokers } from './secured-brokers.ts'

export type Place = Pick<
  Scene,
  'bootstrap' | 'pids' | 'configs' | 'isFloor' | 'isAnswering' | 'replicas' | 'metricsUrl' | 'secured'
>

export interface Subject {
  readonly name: string
  /** True if the subject runs on the JVM. It then gets more time to warm up, for JIT compilation. */
  readonly isVirtualMachine: boolean
  readonly isFloor: boolean
  /** Returns a running broker with the durability that the row needs, or null if the subject cannot run the row. */
  place(row: Pick<Row, 'durability' | 'floor' | 'floorWrites' | 'name' | 'secured'>): Promise<Place | null>
  /** How to start a broker, for rows that start and end brokers. Null if the subject is an already running broker. */
  readonly launch: Launch | null
  /** Returns the running brokers. Only present if the subject is a cluster. */
  nodes?(): Promise<Nodes>
  /** What has happened to the brokers since the last call that the reader of the results should know. */
  takeNotes?(): string[]
  end(): Promise<void>
}

export interface SubjectOptions {
  readonly set: readonly string[]
  readonly kafka: string | undefined
  /** The directory for the data of the brokers. */
  readonly directory: string
  /** Further options of node for the broker's process. */
  readonly nodeFlags?: readonly string[]
  /** If true, the broker runs from separate modules instead of the bundle. */
  readonly asModules?: boolean
}

/** Returns the path of a build's bundled program, or of the entry module of the sources beside the build. */
function programOf(build: string, asModules: boolean): string {
  return resolve(build, asModules ? '../clients/moldau.cts' : 'bin/moldau.cjs')
}

/** Lets a subject run the rows that need brokers with security. */
function withSecured(directory: string, subject: Subject & { readonly launch: Launch }): Subject {
  const brokers = new SecuredBrokers(subject.launch, directory)
  return {
    ...subject,
    place: async row => {
      const secured = await brokers.replace(row.secured)
      const [first] = secured
      if (first === undefined) return await subject.place(row)
      return { bootstrap: first.addresses.PLAINTEXT, pids: [first.pid], configs: {}, isFloor: false, secured }
    },
    end: async () => {
      await brokers.end()
      await subject.end()
    }
  }
}

/** moldau from a build folder. There is one process for each flush policy. Each process is started when a row first
 *  needs it. */
export function moldauOf(name: string, build: string, options: SubjectOptions): Subject {
  const program = programOf(build, options.asModules === true)
  if (!existsSync(program)) throw new Error(`${build} holds no build of moldau`)
  const launch: Launch = { kind: 'moldau', program, settings: options.set, flags: options.nodeFlags ?? [] }
  const running = new Map<string, { child: ChildProcess; place: Place }>()
  const start = async (policy: string) => {
    const node = startMoldau(launch, freshDirectory(options.directory), [
      'listeners=PLAINTEXT://127.0.0.1:0',
      // For the measurements of the event loop.
      'moldau.http.listener=127.0.0.1:0',
      `moldau.log.flush.policy=${policy}`
    ])
    const { child } = node
    const bootstrap = `127.0.0.1:${(await node.prints(/ready on \S+:(\d+)/))[1]}`
    const [url] = await node.prints(/http:\/\/\S+:\d+/)
    const place = { bootstrap, pids: [child.pid as number], configs: {}, isFloor: false, metricsUrl: `${url}/metrics` }
    return { child, place }
  }
  return withSecured(options.directory, {
    name,
    isVirtualMachine: false,
    isFloor: false,
    launch,
    place: async ({ durability }) => {
      const policy = durability === 'page-cache' ? 'page-cache' : 'group-commit'
      const found = running.get(policy) ?? (await start(policy))
      running.set(policy, found)
      return found.place
    },
    end: async () => {
      for (const { child } of running.values()) await ended(child, 'SIGTERM')
    }
  })
}

/** Apache Kafka. Null if the program that starts it does not exist. */
export function kafkaOf(options: SubjectOptions): Subject | null {
  if (options.kafka === undefined || !existsSync(options.kafka)) return null
  const program = resolve(options.kafka)
  let running: Promise<{ home: KafkaHome; directory: string; place: Place }> | undefined
  const start = async () => {
    const directory = freshDirectory(options.directory)
    const home = new KafkaHome(program, directory)
    const port = await freePort()
    await home.start(port, [])
    const place = { bootstrap: `127.0.0.1:${port}`, pids: [home.pid], configs: {}, isFloor: false }
    return { home, directory, place }
  }
  return withSecured(options.directory, {
    name: 'kafka',
    isVirtualMachine: true,
    isFloor: false,
    launch: { kind: 'kafka', program, settings: [], flags: [] },
    place: async ({ durability }) => {
      running ??= start()
      return { ...(await running).place, configs: syncing(durability) }
    },
    end: async () => {
      if (running === undefined) return
      const { home, directory } = await running
      await home.stop()
      rmSync(directory, { recursive: true, force: true })
    }
  })
}

/** Settings that make Apache Kafka sync each append before it is acknowledged. */
function syncing(durability: Durability): Record<string, string> {
  return durability === 'synced' ? { 'flush.messages': '1' } : {}
}

/** An already running broker, which keeps its own settings. */
export function runningAt(bootstrap: string, pids: readonly number[]): Subject {
  return {
    name: bootstrap,
    isVirtualMachine: false,
    isFloor: false,
    launch: null,
    place: async ({ durability }) => ({ bootstrap, pids, configs: syncing(durability), isFloor: false }),
    end: async () => {}
  }
}

const ANSWERING_MODES = ['take-answer', 'take-sync', 'take-journal'] as const
/** ../README.md says what each one does. */
export const FLOOR_MODES = ['take', 'take-write', ...ANSWERING_MODES, 'give', 'give-file'] as const

/** A process that only moves bytes. Each `mode` has its own process, so that its CPU time is measured separately. */
export function floorOf(mode: (typeof FLOOR_MODES)[number], options: SubjectOptions): Subject {
  const isAnswering = ANSWERING_MODES.some(each => each === mode)
  let running: { child: ChildProcess; directory: string; place: Place } | undefined
  let startedWith = ''
  const start = async (sizes: readonly string[]) => {
    const directory = freshDirectory(options.directory)
    const file = join(directory, 'floor')
    const child = fork(join(import.meta.dirname, 'floor.ts'), [mode, file, ...sizes], {
      stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
      // As many syncs at a time as a broker has.
      env: { UV_THREADPOOL_SIZE: '16', ...process.env }
    })
    const done = atWorst(() => child.kill('SIGKILL'))
    child.once('exit', done)
    startedWith = sizes.join()
    return {
      child,
      directory,
      place: {
        bootstrap: await readyOn(child),
        pids: [child.pid as number],
        configs: {},
        isFloor: true,
        isAnswering
      }
    }
  }
  const end = async () => {
    if (running === undefined) return
    await ended(running.child, 'SIGTERM')
    rmSync(running.directory, { recursive: true, force: true })
    running = undefined
  }
  return {
    name: `floor: ${mode}`,
    isVirtualMachine: false,
    isFloor: true,
    launch: null,
    place: async row => {
      if (row.floor === undefined || !mode.startsWith(row.floor)) return null
      if (row.name.startsWith('fetch-cold') ? mode === 'give' : mode === 'give-file') return null
      const { batchBytes = row.name === 'fetch-10m' ? 10 << 20 : 1 << 20, files = 1 } = row.floorWrites ?? {}
      const sizes = [batchBytes, files].map(String)
      if (running !== undefined && startedWith !== sizes.join()) await end()
      running ??= await start(sizes)
      return running.place
    },
    end
  }
}

export const DEFAULT_DIRECTORY: string = tmpdir()
