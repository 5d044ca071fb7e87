// A cluster that began as one node gets three voters without a command.
import { type Test, test } from 'tap'
import { type Broker, startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { growingEntry, nextVoters, passedNodes } from '../../../broker/controller/quorum-growth.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { DONE } from '../../../replication/controller/decision.ts'
import type { MetadataImage } from '../../../replication/metadata/image.ts'
import { SINCE_PREVIOUS_RELEASE } from '../../../replication/metadata/programs.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePorts } from '../../harness/ports.ts'
import { until } from '../../harness/waiting.ts'

const DEDICATED = 'process.roles=controller'

/** Starts a node that names only the first one as its bootstrap server. */
async function starter(t: Test) {
  const ports = await freePorts(5)
  const directories = ports.map(() => temporaryDirectory())
  const logger = createLogger({ level: 'error', to: { write: line => t.fail(line) } })
  const brokers: Broker[] = []
  t.teardown(async () => {
    await Promise.all(brokers.map(each => each.stop()))
  })
  return async (id: number, ...more: string[]): Promise<Broker> => {
    const set = [
      `node.id=${id}`,
      `listeners=${more.includes(DEDICATED) ? '' : 'PLAINTEXT://127.0.0.1:0,'}CONTROLLER://127.0.0.1:${ports[id - 1]}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=127.0.0.1:${ports[0]}`,
      `log.dirs=${directories[id - 1]}`,
      ...more
    ]
    const broker = await startBroker({
      config: loadConfig({ set }).config,
      logger,
      onFatal: error => t.fail(error.message)
    })
    brokers.push(broker)
    return broker
  }
}

/** The nodes of the image, as if none had been a voter yet. */
function withoutEntries({ brokers, controllers }: MetadataImage, changes: Partial<MetadataImage>): MetadataImage {
  return { brokers, controllers, configs: () => new Map(), ...changes } as unknown as MetadataImage
}

test('a single voter adds two others at once, each on a machine of its own, and no more', async t => {
  const start = await starter(t)
  const { metadata, metadataLog } = (await start(1, 'moldau.machine=a')).services.controller
  await start(2, 'moldau.machine=a')
  await start(3, 'moldau.machine=b')
  await until(() => metadata.image.controllers.size === 3, 'three controllers are registered')
  const next = (voters: number[], ids: number[], changes: Partial<MetadataImage> = {}) => {
    const fetching = ids.map(nodeId => ({ nodeId, directoryId: `directory-${nodeId}` }))
    return nextVoters(withoutEntries(metadata.image, changes), voters, fetching).map(each => each.nodeId)
  }
  t.strictSame(next([1], [2, 3, 9]), [], 'node 2 shares a machine, and node 9 is no controller')
  await start(4, 'moldau.machine=c')
  await until(() => metadataLog.voters.length === 3, 'the quorum has grown')
  t.strictSame(metadataLog.voters, [1, 3, 4])
  t.strictSame([next([1], [4]), next([1, 3], [4]), next([2, 3, 4], [1])], [[], [4], []])
  const brokers = new Map(metadata.image.brokers)
  brokers.set(4, { ...brokers.get(4)!, inControlledShutdown: true })
  t.strictSame(next([1, 3], [4], { brokers }), [], 'a node that is shutting down is not added')
})

test('controllers without a broker count by their machines too', async t => {
  const start = await starter(t)
  const { metadata, metadataLog } = (await start(1, 'moldau.machine=a')).services.controller
  for (const [index, machine] of ['a', 'b', 'b', 'c'].entries())
    await start(index + 2, DEDICATED, `moldau.machine=${machine}`)
  await until(() => metadataLog.voters.length === 3, 'the quorum has grown')
  t.strictSame(metadataLog.voters, [1, 3, 5])
  const fetching = [3, 5].map(nodeId => ({ nodeId, directoryId: `directory-${nodeId}` }))
  const next = (lackedMark: string) => {
    const controllers = new Map(metadata.image.controllers)
    const third = controllers.get(3)!
    controllers.set(3, { ...third, features: third.features.filter(each => each.name !== lackedMark) })
    return nextVoters(withoutEntries(metadata.image, { controllers }), [1], fetching).map(each => each.nodeId)
  }
  t.strictSame(next(''), [3, 5])
  t.strictSame(next(SINCE_PREVIOUS_RELEASE.name), [], 'a node of an old release becomes no voter')
})

test('a growth that was interrupted after the upgrade continues after a restart, and then ends', async t => {
  const start = await starter(t)
  const first = await start(1)
  const additions = t.capture(first.services.controller.metadataLog.voterRequests, 'onAdd', async () => DONE)
  await start(2)
  await start(3)
  await until(() => additions.calls.length > 0, 'kraft.version is 1')
  await first.stop()
  const { metadata, metadataLog } = (await start(1)).services.controller
  await until(
    () => metadataLog.voters.length === 3 && growingEntry.read(metadata.image) === null,
    'the growth has ended'
  )
  t.strictSame(metadataLog.voters, [1, 2, 3])
})

test('a node is passed over once it has been a voter or has run beside three, until it is unregistered', async t => {
  t.strictSame(passedNodes([1, 2, 3], [2], [1]), [1, 2])
  t.strictSame(passedNodes([1, 2, 3, 4], [1, 2, 3], [1]), [1, 2, 3, 4])
  t.strictSame(passedNodes([2, 3], [2], [1, 2]), [2])
})
