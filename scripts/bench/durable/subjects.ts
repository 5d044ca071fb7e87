// The products that are compared, and their servers. Each fsyncs before it acknowledges.
import { execFileSync } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { reservePorts } from '../../../clients/launch/processes/free-ports.ts'
import type { ServerProcess } from '../../harness/server-process.ts'
import { isInOwnNamespace } from '../namespace.ts'
import { moldauClusterOf } from '../subjects/cluster.ts'
import { ended, freshDirectory, SAME_FOR_BOTH, startMoldau, startNode } from '../subjects/launch.ts'
import { DEFAULT_DIRECTORY } from '../subjects/subject.ts'
import type { Row } from './rows.ts'
import { HOST, type Task } from './store.ts'

export interface Servers {
  readonly ports: readonly number[]
  end(): Promise<unknown>
}

export interface Subject {
  readonly name: string
  /** The head of its column. */
  readonly what: string
  readonly product: Task['product']
  readonly nodes: 1 | 3
  readonly stores: readonly Row['store'][]
  readonly programs: readonly string[]
  readonly packages: readonly string[]
  /** `paths` are those of `programs`. */
  start(paths: readonly string[], nodes: number): Promise<Servers>
}

const BOTH = ['log', 'queue'] as const
const MOLDAU = { what: 'moldau', product: 'moldau', programs: [], packages: [] } as const
const NATS = {
  what: 'NATS JetStream',
  product: 'nats',
  programs: ['nats-server'],
  packages: ['@nats-io/jetstream', '@nats-io/transport-node'],
  start: startNats
} as const

export const SUBJECTS: readonly Subject[] = [
  { name: 'moldau', ...MOLDAU, nodes: 1, stores: BOTH, start: startOneMoldau },
  { name: 'nats', ...NATS, nodes: 1, stores: BOTH },
  {
    name: 'redis',
    what: 'Redis streams, BullMQ',
    product: 'redis',
    nodes: 1,
    stores: BOTH,
    programs: ['redis-server'],
    packages: ['ioredis', 'bullmq'],
    start: startRedis
  },
  {
    name: 'pg-boss',
    what: 'pg-boss',
    product: 'pg-boss',
    nodes: 1,
    stores: ['queue'],
    programs: ['initdb', 'postgres'],
    packages: ['pg-boss'],
    start: startPostgres
  },
  { name: 'moldau-3', ...MOLDAU, nodes: 3, stores: ['log'], start: startThreeMoldaus },
  { name: 'nats-3', ...NATS, nodes: 3, stores: ['log'] }
]

/** With SIGINT, PostgreSQL does not wait for its clients. */
function serversOf(ports: readonly number[], nodes: readonly ServerProcess[]): Servers {
  return { ports, end: () => Promise.all(nodes.map(each => ended(each.child, 'SIGINT'))) }
}

async function startOneMoldau(): Promise<Servers> {
  const port = await reservePorts(1)
  const program = resolve(import.meta.dirname, '../../../build/bin/moldau.cjs')
  const launch = { kind: 'moldau', program, flags: [], settings: [] } as const
  const node = startMoldau(launch, freshDirectory(DEFAULT_DIRECTORY), [`listeners=PLAINTEXT://${HOST}:${port}`])
  await node.prints(/ready on/)
  return serversOf([port], [node])
}

async function startThreeMoldaus(): Promise<Servers> {
  const cluster = moldauClusterOf('moldau', SAME_FOR_BOTH)
  return { ports: (await cluster.nodes!()).places.map(each => each.port), end: cluster.end }
}

async function startNats([program]: readonly string[], count: number): Promise<Servers> {
  const first = await reservePorts(2 * count)
  const ports = Array.from({ length: count }, (_, index) => first + index)
  const routes = ports.map(port => `nats://${HOST}:${port + count}`).join()
  const nodes = ports.map(port => {
    const directory = freshDirectory(DEFAULT_DIRECTORY)
    const file = join(directory, 'settings')
    writeFileSync(file, `jetstream { store_dir: "${directory}", sync_interval: always }`)
    const cluster = ['--cluster_name', 'bench', '--cluster', `nats://${HOST}:${port + count}`, '--routes', routes]
    const flags = ['-c', file, '-a', HOST, '-p', `${port}`, '-n', `node-${port}`, ...(count > 1 ? cluster : [])]
    return startNode([program!, ...flags], join(directory, 'output'))
  })
  for (const node of nodes)
    await node.prints(
      count > 1 ? /JetStream cluster.* (new metadata leader|Self is new)|Self is new JetStream/ : /Server is ready/
    )
  return serversOf(ports, nodes)
}

async function startRedis([program]: readonly string[]): Promise<Servers> {
  const port = await reservePorts(1)
  const dir = freshDirectory(DEFAULT_DIRECTORY)
  const settings = { bind: HOST, port, dir, appendonly: 'yes', appendfsync: 'always', save: '' }
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, `${value}`])
  const node = startNode([program!, ...flags], join(dir, 'output'))
  await node.prints(/Ready to accept connections/)
  return serversOf([port], [node])
}

/** PostgreSQL refuses to run as root. The root of a benchmark's namespace may be unable to become another user. */
function asOrdinaryUser(...command: string[]): string[] {
  if (process.getuid!() !== 0) return command
  if (isInOwnNamespace()) return ['unshare', '--map-user=65534', '--map-group=65534', ...command]
  return ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups', ...command]
}

async function startPostgres([initdb, postgres]: readonly string[]): Promise<Servers> {
  const port = await reservePorts(1)
  const directory = freshDirectory(DEFAULT_DIRECTORY)
  chmodSync(directory, 0o1777)
  const data = `--pgdata=${join(directory, 'data')}`
  const [program, ...words] = asOrdinaryUser(
    initdb!,
    data,
    '--username=postgres',
    '--auth=trust',
    '--encoding=UTF8',
    '--locale=C'
  )
  execFileSync(program!, words, { cwd: directory, stdio: 'pipe' })
  const flags = [
    '-D',
    join(directory, 'data'),
    `--listen_addresses=${HOST}`,
    `--port=${port}`,
    '--unix_socket_directories='
  ]
  const node = startNode(asOrdinaryUser(postgres!, ...flags), join(directory, 'output'))
  await node.prints(/ready to accept connections/)
  return serversOf([port], [node])
}
