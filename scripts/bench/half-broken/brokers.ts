// The three nodes of moldau or Apache Kafka on the machines. Both get the same file of settings.
import { join } from 'node:path'
import type { Place } from '../../../clients/launch/processes/watch.ts'
import type { Launch } from '../subjects/launch.ts'
import { NodeProcesses } from '../subjects/node-processes.ts'
import type { Disks } from './disks.ts'
import { IDS, type Machines } from './machines.ts'

const CLIENT_PORT = 9092
export const CONTROLLER_PORT = 9093
export const BROKER_PORT = 9095

export const nameOf = (id: number): string => `kafka-${id}.test`

export interface BrokersOptions {
  readonly launch: Launch
  readonly machines: Machines
  readonly disks: Disks
  readonly directory: string
  /** For the output of the nodes. */
  readonly logs: string
}

export class Brokers extends NodeProcesses {
  readonly places: readonly Place[]

  constructor(options: BrokersOptions) {
    const { machines, disks } = options
    super({
      ...options,
      ids: IDS,
      settingsOf: id => settingsOf(id, options),
      environmentOf: id => disks.environmentOf(id),
      commandOn: (id, command) => machines.on(id, command)
    })
    this.places = IDS.map(nodeId => ({ nodeId, host: machines.addressOf(nodeId), port: CLIENT_PORT }))
  }
}

/** Clients use addresses, so that a fault of the name service concerns only the nodes. */
function settingsOf(id: number, { launch, machines, directory }: BrokersOptions): string[] {
  const address = machines.addressOf(id)
  const listeners = (host: string): string =>
    `CLIENTS://${address}:${CLIENT_PORT},BROKERS://${host}:${BROKER_PORT},CONTROLLER://${host}:${CONTROLLER_PORT}`
  return [
    `node.id=${id}`,
    'process.roles=broker,controller',
    `controller.quorum.voters=${IDS.map(each => `${each}@${nameOf(each)}:${CONTROLLER_PORT}`)}`,
    `listeners=${listeners(address)}`,
    `advertised.listeners=${listeners(nameOf(id))}`,
    'listener.security.protocol.map=CLIENTS:PLAINTEXT,BROKERS:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'controller.listener.names=CONTROLLER',
    'inter.broker.listener.name=BROKERS',
    `log.dirs=${join(directory, `data-${id}`)}`,
    'default.replication.factor=3',
    'min.insync.replicas=2',
    ...launch.settings
  ]
}
