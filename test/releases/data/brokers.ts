// Starts the brokers that need the same special configuration when an archive is written and when it is opened.
import { join } from 'node:path'
import type { Test } from 'tap'
import { isFree } from '../../../clients/launch/processes/free-ports.ts'
import { freePort } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'
import { type Broker, brokerIn, type Nodes, nodesIn } from '../broker.ts'
import { retry } from '../retries.ts'
import { LONG_HISTORY, type Settings, SMALL, withStore } from '../settings.ts'
import { range } from './records.ts'

/** Mirrors and profiles store the address of a broker, so these brokers cannot use arbitrary ports. */
export const STORED_PORTS = { source: 19_753, first: 19_754, second: 19_755, registry: 19_768 }

/** Waits for all the ports, so that a stored mirror does not connect to a broker of another test run. */
export async function waitForStoredPorts(): Promise<void> {
  for (const port of Object.values(STORED_PORTS)) await until(() => isFree(port), `port ${port} to be free`)
}

/** The source broker of mirror.tgz. */
export function startSource(t: Test, directory: string): Promise<Broker> {
  return brokerIn(t, directory, { logDirs: ['source'], saslPort: STORED_PORTS.source })
}

/** One of the two brokers of mirror-reversed.tgz. */
export function startPeer(t: Test, directory: string, name: 'first' | 'second'): Promise<Broker> {
  return brokerIn(t, directory, { logDirs: [name], settings: LONG_HISTORY, port: STORED_PORTS[name] })
}

/** A broker for backup-history.tgz. */
export async function startWithBackup(t: Test, directory: string, logDir: string, bucket: string): Promise<Broker> {
  const settings = { ...withStore(LONG_HISTORY, join(directory, bucket)), 'log.segment.delete.delay.ms': 0 }
  return await brokerIn(t, directory, { logDirs: [logDir], settings, saslPort: await freePort() })
}

export function startWithStore(t: Test, directory: string, logDir = 'data', more: Settings = {}): Promise<Broker> {
  const settings = { ...withStore(LONG_HISTORY, join(directory, 'bucket')), ...more }
  return brokerIn(t, directory, { logDirs: [logDir], settings })
}

/** The nodes of recovered-quorum.tgz. A recovered quorum stores the addresses of its voters. */
export async function recoveredNodes(t: Test, directory: string): Promise<Nodes> {
  const ports = range(19_756, 19_762)
  for (const port of ports) await until(() => isFree(port), `port ${port} to be free`)
  const settings = { ...SMALL, 'transaction.state.log.replication.factor': 3, 'transaction.state.log.min.isr': 2 }
  return nodesIn(t, directory, settings, ports)
}

export async function waitForThreeInSync(broker: Broker, ...topics: string[]): Promise<void> {
  const admin = await broker.admin()
  await retry(
    () => admin.fetchTopicMetadata({ topics }),
    found => found.topics.every(({ partitions }) => partitions.every(each => each.isr.length === 3))
  )
  await admin.disconnect()
}
