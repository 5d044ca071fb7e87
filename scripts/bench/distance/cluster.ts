// Brokers with two listeners: a near one for the preparation and the replication, and a far one behind a delaying proxy.
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../../clients/launch/processes/free-ports.ts'
import { Watch } from '../../../clients/launch/processes/watch.ts'
import { createAuthority, issue } from '../../../clients/operations/secure/authority.ts'
import { TcpProxy } from '../../harness/proxy.ts'
import { untilInSync } from '../client/preparation.ts'
import { freshDirectory, SAME_FOR_BOTH } from '../subjects/launch.ts'
import { NodeProcesses } from '../subjects/node-processes.ts'
import { DEFAULT_DIRECTORY } from '../subjects/subject.ts'

export interface Setup {
  readonly program: string
  readonly brokers: number
  readonly partitions: number
  readonly tripMs: number
  readonly isTls: boolean
}

export interface Cluster extends Setup {
  readonly near: string
  readonly far: string
  /** The certificate authority, and the properties with which a command reaches the far listeners. */
  readonly authorityFile: string
  readonly clientFile: string
  /** When the proxies have accepted their connections. */
  readonly connectedMs: number[]
}

const HOST = '127.0.0.1'

async function writeFiles(directory: string, protocol: string) {
  const authority = await createAuthority('bench')
  const { key, certificate } = await issue(authority, { subject: 'CN=broker', hosts: [HOST] })
  const write = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text, { mode: 0o600 })
    return join(directory, name)
  }
  return {
    keyStore: write('broker.pem', `${key}\n${certificate}`),
    authorityFile: write('authority.pem', authority.certificate),
    clientFile: write('client.properties', `security.protocol=${protocol}`)
  }
}

export async function withCluster<T>(setup: Setup, use: (cluster: Cluster) => Promise<T>): Promise<T> {
  const { program, brokers, tripMs } = setup
  const directory = freshDirectory(DEFAULT_DIRECTORY)
  const protocol = setup.isTls ? 'SSL' : 'PLAINTEXT'
  const { keyStore, ...files } = await writeFiles(directory, protocol)
  const ids = Array.from({ length: brokers }, (_, index) => index + 1)
  const ports = await freePorts(3 * brokers)
  const portOf = (id: number, use: 'near' | 'far' | 'controller'): number =>
    ports[3 * (id - 1) + ['near', 'far', 'controller'].indexOf(use)]!
  const connectedMs: number[] = []
  const link = {
    delayMs: { requests: tripMs / 2, responses: tripMs / 2 },
    handshakeMs: tripMs,
    onConnection: () => connectedMs.push(performance.now())
  }
  const proxies = ids.map(id => new TcpProxy({ ...link, target: { host: HOST, port: portOf(id, 'far') } }))
  const proxyPorts = await Promise.all(proxies.map(each => each.listen()))
  const settingsOf = (id: number): string[] => [
    `node.id=${id}`,
    'process.roles=broker,controller',
    `controller.quorum.voters=${ids.map(each => `${each}@${HOST}:${portOf(each, 'controller')}`)}`,
    'controller.listener.names=CONTROLLER',
    `listeners=NEAR://${HOST}:${portOf(id, 'near')},FAR://${HOST}:${portOf(id, 'far')},CONTROLLER://${HOST}:${portOf(id, 'controller')}`,
    `advertised.listeners=NEAR://${HOST}:${portOf(id, 'near')},FAR://${HOST}:${proxyPorts[id - 1]}`,
    `listener.security.protocol.map=NEAR:PLAINTEXT,FAR:${protocol},CONTROLLER:PLAINTEXT`,
    'inter.broker.listener.name=NEAR',
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${keyStore}`,
    `log.dirs=${join(directory, `data-${id}`)}`,
    'moldau.http.listener=off',
    ...SAME_FOR_BOTH
  ]
  const nodes = new NodeProcesses({
    launch: { kind: 'moldau', program, flags: [], settings: [] },
    ids,
    directory,
    logs: directory,
    settingsOf,
    environmentOf: () => ({}),
    commandOn: (_, command) => command
  })
  const watch = new Watch()
  try {
    await nodes.startAll()
    await untilInSync({ places: ids.map(nodeId => ({ nodeId, host: HOST, port: portOf(nodeId, 'near') })), watch })
    const addresses = { near: `${HOST}:${portOf(1, 'near')}`, far: `${HOST}:${proxyPorts[0]}` }
    return await use({ ...setup, ...files, ...addresses, connectedMs })
  } finally {
    for (const line of nodes.deaths) console.error(line)
    watch.close()
    for (const each of proxies) each.close()
    await Promise.all(ids.map(id => nodes.kill(id)))
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  }
}
