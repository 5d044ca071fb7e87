// A broker's port for clients is closed until the broker serves, and a busy port is reported before anything else.
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { type Network, nodeNetwork } from '../../../broker/net/network.ts'
import { probe } from '../../../broker/net/peers.ts'
import { createLogger } from '../../../broker/runtime/logger.ts'
import { BROKER_PORT, CONTROLLER_PORT } from '../../../clients/simulate/world/layout.ts'
import { SimulatedCluster } from '../../../clients/simulate/world/world.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { listen } from '../../harness/ports.ts'

test('a broker that waits for its quorum refuses clients, and accepts other controllers', async t => {
  const world = new SimulatedCluster({ seed: 1, brokers: 3 })
  t.teardown(() => world.end())
  await world.start()
  const { network, clock } = world.client('early')
  const { host } = world.node(1)
  const ports = () =>
    world.until(
      Promise.all([BROKER_PORT, CONTROLLER_PORT].map(port => probe(network, clock, { host, port }, 500))),
      1000
    )
  for (const each of world.nodes) each.kill()
  const started = world.node(1).start()
  await world.run(5000)
  t.strictSame(await ports(), ['refused', 'accepted'])
  void world.node(2).start()
  t.equal(await world.until(started, 20_000), 'up')
  t.strictSame(await ports(), ['accepted', 'accepted'])
  await world.run(1000)
  t.strictSame(
    [...world.node(1).services!.metadata.image.brokers.values()]
      .filter(broker => broker.fenced)
      .map(broker => broker.brokerId),
    [3],
    'only the node that has not returned stays fenced'
  )
})

test('a busy port is reported before the data directory is made', async t => {
  const other = createServer()
  await listen(other)
  t.teardown(() => other.close())
  const directory = join(temporaryDirectory(), 'data')
  const { port } = other.address() as AddressInfo
  const { config } = loadConfig({ set: [`listeners=PLAINTEXT://127.0.0.1:${port}`, `log.dirs=${directory}`] })
  const starting = startBroker({ config, logger: createLogger({ level: 'silent' }), onFatal() {} })
  await t.rejects(starting, { code: 'ERR_LISTEN', message: /the port is in use/ })
  t.notOk(existsSync(directory))
})

test('the port for clients listens only once, so that the check at the start resets no connection', async t => {
  const reserved = createServer()
  const port = await listen(reserved)
  await once(reserved.close(), 'close')
  const ports: number[] = []
  const network: Network = {
    ...nodeNetwork,
    listen(options, ...listeners) {
      ports.push(options.port)
      return nodeNetwork.listen(options, ...listeners)
    }
  }
  const set = [`listeners=PLAINTEXT://127.0.0.1:${port}`, `log.dirs=${join(temporaryDirectory(), 'data')}`]
  const { config } = loadConfig({ set })
  const broker = await startBroker({ config, network, logger: createLogger({ level: 'silent' }), onFatal() {} })
  await broker.stop()
  t.strictSame(
    ports.filter(each => each === port),
    [port]
  )
})
