// Crowds of slow or frozen clients on real sockets, with and without TLS and sendfile(2). The broker has little memory.
// A well-behaved client is answered before the broker's clock has advanced by a second.
import { type Test, test } from 'tap'
import { type Network, nodeNetwork } from '../../../../broker/net/network.ts'
import { variant } from '../../../form.ts'
import { until } from '../../../harness/waiting.ts'
import type { TestBroker } from '../../broker-fixture.ts'
import { keyStoreOf, networkOf, ofBroker, secureWorld, TRUST } from '../../security/login-fixture.ts'
import { ANSWER_MS, checkAnswered, checkMemory } from './checks.ts'
import { CROWDS, createAll, ERRANDS, LITTLE_MEMORY, SCAN_BYTES, write } from './crowds.ts'
import { type Manner, SlowClient } from './slow-client.ts'

const STEP_MS = 50

interface Way {
  readonly name: string
  readonly listener: string
  readonly settings: Record<string, string>
  readonly crowds: RegExp
}

const WAYS: readonly Way[] = [
  { name: 'plain', listener: 'PLAINTEXT', settings: {}, crowds: /./ },
  {
    name: 'from the disk without sendfile',
    listener: 'PLAINTEXT',
    settings: { 'moldau.sendfile': 'false', 'moldau.tail.cache.bytes': '0' },
    crowds: /frozen consumers/
  },
  { name: 'over TLS', listener: 'SECURE', settings: {}, crowds: /frozen consumers of|freeze/ }
]

/** Resolves when no byte has moved and no file operation has run for many turns of the event loop. */
async function quiet(world: TestBroker): Promise<void> {
  const moved = (): number =>
    [...world.broker.memory.connections].reduce(
      (sum, each) => sum + each.sender.movedBytes() + each.buffer.movedBytes(),
      0
    )
  for (let still = 0, before = -1; still < 100;) {
    await new Promise(setImmediate)
    checkMemory(world.broker.memory)
    const now = moved()
    still = now === before && world.files.atWork === 0 ? still + 1 : 0
    before = now
  }
}

async function crowded(t: Test, { listener, settings }: Way, count: number, manner: Manner) {
  const little = Object.fromEntries(Object.entries(LITTLE_MEMORY).map(([key, value]) => [key, String(value)]))
  const world = await secureWorld(t, 'SSL', { ...keyStoreOf(ofBroker), ...little, ...settings })
  const isTls = listener === 'SECURE'
  const network: Network = isTls ? await networkOf({ 'security.protocol': 'SSL', ...TRUST }) : nodeNetwork
  const admin = await world.client()
  await createAll(admin, [1])
  await world.passing(write(admin, 'scans', SCAN_BYTES))
  const open = () => network.connect('127.0.0.1', world.portOf(listener))
  const crowd = Array.from({ length: count }, () => new SlowClient(open(), world.clock, manner))
  await until(() => world.broker.memory.connections.size + world.broker.memory.abandoned > count, 'all connections')
  await quiet(world)
  return { world, network, crowd }
}

for (const way of WAYS) {
  for (const [index, { name, count, manner }] of CROWDS.filter(each => way.crowds.test(each.name)).entries()) {
    test(`a client is served beside ${name}, ${way.name}`, variant(index, 5), async t => {
      const { world, network, crowd } = await crowded(t, way, count, manner())
      const { clock, broker } = world
      try {
        for (const [what, errand] of Object.entries(ERRANDS)) {
          const client = await world.connect(way.listener, network)
          let isDone = false
          const done = errand(client).finally(() => {
            isDone = true
          })
          done.catch(() => {})
          let waitedMs = 0
          for (await quiet(world); !isDone && waitedMs <= ANSWER_MS; await quiet(world)) {
            clock.advance(STEP_MS)
            waitedMs += STEP_MS
          }
          checkAnswered(what, waitedMs)
          await t.resolves(done, what)
        }
      } finally {
        for (const each of crowd) each.stop()
      }
      await until(() => broker.memory.waiting === 0, 'the end of all waits')
    })
  }
}
