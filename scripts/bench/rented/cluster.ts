// Three nodes of moldau or Apache Kafka with the disks and the link of rented machines.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { CONTROLLER_STEP, reserveRange } from '../../../clients/launch/processes/layout.ts'
import { Watch } from '../../../clients/launch/processes/watch.ts'
import { untilInSync } from '../client/preparation.ts'
import { freshDirectory, type Launch, SAME_FOR_BOTH } from '../subjects/launch.ts'
import { NodeProcesses } from '../subjects/node-processes.ts'
import { Disks } from './disks.ts'
import { type Link, openLink } from './link.ts'
import { IDS } from './machine.ts'

/** In memory, a sync takes only the time that it is given. */
export const DATA = '/dev/shm'

export interface Cluster {
  readonly bootstrap: string
  readonly pids: readonly number[]
  readonly disks: Disks
  readonly link: Link
}

/** No row waits for the controllers, so they reach each other without a delay. */
function placeOf(id: number, { nearHost, farHost }: Link, portOf: (id: number) => number): string[] {
  const controllerOf = (each: number) => `${nearHost}:${portOf(each) + CONTROLLER_STEP}`
  return [
    `node.id=${id}`,
    'process.roles=broker,controller',
    `controller.quorum.voters=${IDS.map(each => `${each}@${controllerOf(each)}`)}`,
    'controller.listener.names=CONTROLLER',
    `listeners=PLAINTEXT://${nearHost}:${portOf(id)},CONTROLLER://${controllerOf(id)}`,
    `advertised.listeners=PLAINTEXT://${farHost}:${portOf(id)}`
  ]
}

export async function withCluster(launch: Launch, isProxy: boolean, use: (cluster: Cluster) => Promise<void>) {
  const directory = freshDirectory(DATA)
  const disks = new Disks(directory)
  const firstPort = await reserveRange(IDS.length)
  const portOf = (id: number) => firstPort + id - 1
  const link = await openLink(IDS.map(portOf), isProxy)
  const common = ['min.insync.replicas=2', ...SAME_FOR_BOTH, ...launch.settings]
  const nodes = new NodeProcesses({
    launch,
    ids: IDS,
    directory,
    logs: directory,
    settingsOf: id => [...placeOf(id, link, portOf), `log.dirs=${join(directory, `data-${id}`)}`, ...common],
    environmentOf: id => disks.environmentOf(id),
    commandOn: (_, command) => command
  })
  const watch = new Watch()
  try {
    await nodes.startAll()
    const places = IDS.map(nodeId => ({ nodeId, host: link.nearHost, port: portOf(nodeId) }))
    await untilInSync({ places, watch })
    await use({ bootstrap: `${link.farHost}:${firstPort}`, pids: nodes.pids, disks, link })
  } finally {
    for (const line of nodes.deaths) console.error(line)
    watch.close()
    await Promise.all(IDS.map(id => nodes.kill(id)))
    await link.close()
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 })
  }
}
