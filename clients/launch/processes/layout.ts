// Ports, directories and properties files of a local cluster. `moldau start` and Apache Kafka can use these files too.
// Invalid settings are refused before any file is written. `--set` cannot change the addresses and directories of the
// nodes. The number of nodes cannot change once the directory contains data.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { loadConfig } from '../../../broker/config/config.ts'
import { USUAL_PORT } from '../../../broker/net/local-console.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { META_PROPERTIES } from '../../../storage/catalog/directory/checkpoints.ts'
import { BROKER_STEP } from '../../operations/secure/node-settings.ts'
import { propertiesText } from '../../operations/secure/properties-edit.ts'
import { isFree, reservePorts } from './free-ports.ts'

export interface NodeLayout {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly controllerPort: number
  /** The port for other brokers in a secured cluster. */
  readonly brokerPort?: number
  readonly directory: string
  /** Path and content of the node's properties file. */
  readonly file: string
  readonly text: string
  /** Settings in the form `key=value`. They are passed on the command line, so that environment variables cannot
   *  override them. */
  readonly set?: readonly string[]
  /** Null if the node serves no console. */
  readonly consolePort?: number | null
}

export interface LayoutOptions {
  readonly directory: string
  readonly brokers: number
  /** Port of the first broker. If it is null, the ports from 9092 on are tried until enough of them are free. */
  readonly port: number | null
  /** Settings for all nodes, in the form `key=value`. They override the environment and the defaults in this file. */
  readonly set?: readonly string[]
  /** If true, each node serves its console. */
  readonly withConsole?: boolean
  /** If true, the ports that a secured cluster needs between its brokers must be free too. */
  readonly secure?: boolean
  /** Called before ports are checked and files are written, to lock the directory. Rejects if another cluster runs in
   *  it. */
  readonly hold?: (directory: string) => Promise<void>
  /** Called with a port that is in use, each time that a range of ports is skipped. */
  readonly onTaken?: (port: number) => void
}

export const MOST_BROKERS = 9
const HOST = '127.0.0.1'
/** Distance from a broker's port to its controller's port. */
export const CONTROLLER_STEP = 100
/** Distance from a broker's port to the port of its console. */
const CONSOLE_STEP = 200
/** The offsets of all ports of a node, relative to its broker port. */
const STEPS: readonly number[] = [0, CONTROLLER_STEP, CONSOLE_STEP]
const HTTP_LISTENER = 'moldau.http.listener'
const NEXT_RANGE = 1000

/** Chooses ports, creates the directory and writes the files. Throws ERR_CONFIG or ERR_WRONG_DIRECTORY. */
export async function layOut(options: LayoutOptions): Promise<NodeLayout[]> {
  const directory = resolve(options.directory)
  const { brokers, set = [], withConsole = false } = options
  const steps = options.secure ? [...STEPS, BROKER_STEP] : STEPS
  checkBrokers('--brokers', brokers)
  checkSize(directory, brokers)
  if (options.port !== null) checkPort(options.port, brokers, steps)
  checkSettings(nodesOf(directory, brokers, options.port ?? USUAL_PORT, set, withConsole))
  await options.hold?.(directory)
  const port = options.port === null ? await freeRange(options, steps) : await given(options.port, brokers, steps)
  const nodes = nodesOf(directory, brokers, port, set, withConsole)
  try {
    mkdirSync(directory, { recursive: true })
    for (const { file, text } of nodes) writeFileSync(file, text)
  } catch (error) {
    throw new MoldauError('ERR_STORAGE', `directory ${directory}: ${(error as Error).message}`, { cause: error })
  }
  return nodes
}

/** Like `layOut`, but on reserved ports, for tests and measurements that run at the same time. */
export async function layOutAnywhere(options: Omit<LayoutOptions, 'port'>): Promise<NodeLayout[]> {
  checkBrokers('--brokers', options.brokers)
  return layOut({ ...options, port: await reserveRange(options.brokers) })
}

/** Reserves free ports for all listeners of this number of nodes. Returns the port of the first broker. */
export async function reserveRange(brokers: number): Promise<number> {
  for (;;) {
    const port = await reservePorts(brokers)
    if ((await firstTaken(port, brokers, [...STEPS, BROKER_STEP])) === null) return port
  }
}

/** Returns the nodes of a cluster whose first broker has this port. Reads and writes nothing. Throws ERR_CONFIG if
 *  `set` contains a setting that must differ between the nodes. */
export function nodesOf(
  directory: string,
  brokers: number,
  port: number,
  set: readonly string[] = [],
  withConsole = false
): NodeLayout[] {
  const ids = Array.from({ length: brokers }, (_, index) => index + 1)
  const voters = ids.map(id => `${id}@${HOST}:${port + CONTROLLER_STEP + id - 1}`).join(',')
  return ids.map(nodeId => {
    const own = { nodeId, host: HOST, port: port + nodeId - 1, controllerPort: port + CONTROLLER_STEP + nodeId - 1 }
    const consolePort = withConsole && !set.some(each => keyOf(each) === HTTP_LISTENER) ? own.port + CONSOLE_STEP : null
    const data = join(directory, `data-${nodeId}`)
    const place = placeOf({ ...own, directory: data, voters })
    // broker.id is the older name of node.id. Both are set, so that a broker.id in the environment cannot contradict
    // node.id.
    const fixed = { ...place, 'broker.id': String(nodeId) }
    const refused = set.find(each => Object.hasOwn(fixed, keyOf(each)))
    if (refused !== undefined) {
      throw new MoldauError(
        'ERR_CONFIG',
        `--set ${refused}: each node of a local cluster has its own ${keyOf(refused)}`
      )
    }
    return {
      ...own,
      directory: data,
      consolePort,
      file: join(directory, fileName(nodeId)),
      text: propertiesOf(nodeId, consolePort, place, set),
      set: [...set, ...Object.entries(fixed).map(([key, value]) => `${key}=${value}`)]
    }
  })
}

interface NodeFacts {
  readonly nodeId: number
  readonly port: number
  readonly controllerPort: number
  readonly directory: string
  readonly voters: string
}

/** The settings in which nodes differ: id, addresses, directory. */
function placeOf({ nodeId, port, controllerPort, directory, voters }: NodeFacts): Readonly<Record<string, string>> {
  return {
    'process.roles': 'broker,controller',
    'node.id': String(nodeId),
    'controller.quorum.voters': voters,
    // The broker listens on the IPv4 and the IPv6 loopback address, because clients may use either. The nodes connect
    // to each other by IPv4 only.
    listeners: `PLAINTEXT://localhost:${port},CONTROLLER://${HOST}:${controllerPort}`,
    'advertised.listeners': `PLAINTEXT://${HOST}:${port}`,
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'log.dirs': directory
  }
}

function propertiesOf(
  nodeId: number,
  consolePort: number | null,
  place: Readonly<Record<string, string>>,
  set: readonly string[]
): string {
  const lines = {
    ...place,
    'group.initial.rebalance.delay.ms': 0,
    ...(consolePort === null ? {} : { [HTTP_LISTENER]: `localhost:${consolePort}` })
  }
  const settings = new Map(Object.entries(lines).map(([key, value]) => [key, String(value)]))
  for (const each of set) settings.set(keyOf(each), each.slice(each.indexOf('=') + 1))
  return `# Node ${nodeId} of a local cluster; written at each start of \`moldau dev\`.\n${propertiesText(settings)}`
}

export function keyOf(assignment: string): string {
  return assignment.slice(0, assignment.indexOf('=')).trim()
}

function fileName(nodeId: number): string {
  return `node-${nodeId}.properties`
}

/** Throws ERR_CONFIG with the name of the option. */
export function checkBrokers(name: string, brokers: number): void {
  if (Number.isInteger(brokers) && brokers >= 1 && brokers <= MOST_BROKERS) return
  throw new MoldauError('ERR_CONFIG', `${name} ${brokers}: must be a number from 1 to ${MOST_BROKERS}`)
}

/** Parses the settings in the same way as the nodes. Throws if a setting is invalid. */
function checkSettings(nodes: readonly NodeLayout[]): void {
  for (const { file, text, set } of nodes) loadConfig({ file: { path: file, text }, env: process.env, set })
}

/** Throws if the directory has the data of a cluster of a different size, because the voters of a cluster cannot
 *  change. */
function checkSize(directory: string, brokers: number): void {
  const found = nodesIn(directory)
  if (found === 0 || found === brokers) return
  throw new MoldauError(
    'ERR_WRONG_DIRECTORY',
    `directory ${directory}: it contains a cluster of ${found}; start it with --brokers ${found}, or use another --data directory`
  )
}

/** Returns the size of the cluster in this directory. The size is the number of voters in the properties file of any
 *  node that has data. The properties files of nodes without data are ignored, because they may be left over from a
 *  failed start. */
function nodesIn(directory: string): number {
  const ids = entriesOf(directory)
    .filter(name => /^data-\d+$/.test(name) && existsSync(join(directory, name, META_PROPERTIES)))
    .map(name => Number(name.slice('data-'.length)))
  const voters = ids.map(nodeId => votersIn(join(directory, fileName(nodeId))))
  return Math.max(0, ...(voters.some(count => count > 0) ? voters : ids))
}

function entriesOf(directory: string): string[] {
  try {
    return readdirSync(directory)
  } catch {
    return []
  }
}

function votersIn(file: string): number {
  try {
    return /^controller\.quorum\.voters=(.*)$/m.exec(readFileSync(file, 'utf8'))?.[1]?.split(',').length ?? 0
  } catch {
    return 0
  }
}

function checkPort(port: number, brokers: number, steps: readonly number[]): void {
  const highest = 65535 - Math.max(...steps) - brokers
  if (Number.isInteger(port) && port >= 1 && port <= highest) return
  throw new MoldauError('ERR_CONFIG', `--port ${port}: must be a number from 1 to ${highest}`)
}

async function given(port: number, brokers: number, steps: readonly number[]): Promise<number> {
  const taken = await firstTaken(port, brokers, steps)
  if (taken === null) return port
  throw new MoldauError('ERR_CONFIG', `--port ${port}: another process listens on port ${taken}`)
}

async function freeRange({ brokers, onTaken }: LayoutOptions, steps: readonly number[]): Promise<number> {
  for (let port = USUAL_PORT; port < 65000; port += NEXT_RANGE) {
    const taken = await firstTaken(port, brokers, steps)
    if (taken === null) return port
    onTaken?.(taken)
  }
  throw new MoldauError('ERR_CONFIG', 'no free ports were found; give --port')
}

/** Checks the broker, controller and console ports that a cluster of this size needs. Returns the first port that is in
 *  use, or null if all are free. `port` is the first broker's port. */
export async function firstTaken(port: number, brokers: number, steps = STEPS): Promise<number | null> {
  for (let index = 0; index < brokers; index++) {
    for (const each of steps.map(step => port + step + index)) if (!(await isFree(each))) return each
  }
  return null
}
