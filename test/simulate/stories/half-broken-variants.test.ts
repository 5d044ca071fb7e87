// Plays the scenes of half-broken-stories.ts in all roles, and again without the rule that each needs.
import { type Test, test } from 'tap'
import { one, type Plant } from '../plants/planted.ts'
import * as application from './application-stories.ts'
import * as stories from './half-broken-stories.ts'
import { storiesWithBug } from './stories-with-bug.ts'

const { BREAKS, ROLES, halfBroken, keepsPromise } = stories
type Name = keyof typeof BREAKS
type Role = (typeof ROLES)[number]

const withBug = (t: Test, changes: Plant['changes']) =>
  storiesWithBug<typeof stories>(t, 'half-broken-stories', changes)

for (const [index, name] of (Object.keys(BREAKS) as Name[]).entries()) {
  test(`the promise holds whichever node is the controller, if ${name}`, async t => {
    const hasOtherEnd = BREAKS[name].length === 3
    for (const [at, role] of ROLES.slice(0, hasOtherEnd ? 3 : 2).entries()) {
      const outcome = await halfBroken(name, role, { seed: 100 + index + at })
      t.ok(keepsPromise(outcome), `${role}: ${JSON.stringify(outcome)}`)
    }
  })
}

test('one of five nodes is found as well', async t => {
  for (const name of ['its disk hangs', 'it is cut from one node'] as const) {
    const outcome = await halfBroken(name, 'a node, towards the controller', { seed: 1, brokers: 5 })
    t.ok(keepsPromise(outcome), JSON.stringify(outcome))
  }
})

const CAUSES_FILE = 'replication/controller/health/causes.ts'
const OTHER: Role = 'a node, towards a third'

const UNDONE: readonly (readonly [what: string, changes: Plant['changes'], name: Name, role: Role])[] = [
  ['probes of the disk', one('broker/health/health.ts', 'void probe.run()', '{}'), 'its disk hangs', OTHER],
  ['pings', one('broker/health/pinger.ts', 'if (this.#isPending)', 'if (true)'), 'no broker reaches its port', OTHER],
  ['the wait for pings', one(CAUSES_FILE, 'link.overdueMs', '0'), 'it reaches no other node', OTHER],
  [
    'the verdict on leaders',
    one('replication/leader.ts', 'leader.degraded = input.degraded', ''),
    'its syncs take 200 ms',
    OTHER
  ]
]

for (const [what, changes, name, role] of UNDONE) {
  test(`without ${what}, the promise is broken if ${name}`, async t => {
    const planted = await withBug(t, changes)
    t.notOk(keepsPromise(await planted.halfBroken(name, role, { seed: 1 })))
  })
}

test('without the comparison of nodes, or contact during slow syncs, leaders move when all are slow', async t => {
  const uncompared = await withBug(t, [
    ...one(CAUSES_FILE, 'HANG_FACTOR = 4', 'HANG_FACTOR = 0'),
    ...one(CAUSES_FILE, 'SLOW_FACTOR = 5', 'SLOW_FACTOR = 0')
  ])
  t.strictNotSame(await uncompared.allSlow('all syncs take 200 ms', { seed: 1 }), [])
  const silent = await withBug(t, one('broker/quorum/follower.ts', 'await this.#keepContact(following, link)', ''))
  t.strictNotSame(await silent.allSlow('all syncs take 4 s', { seed: 1 }), [])
})

test('without reading ahead, a node with a hung disk keeps naming itself as the leader', async t => {
  const planted = await withBug(t, one('broker/quorum/metadata-log.ts', 'this.#readAhead.start()', 'void 0'))
  t.strictNotSame(await planted.controllerWithHungDisk({ seed: 1 }), stories.AS_IT_SHOULD)
})

test('if leaderships end only in order, one that waits for the disk keeps them', async t => {
  const planted = await withBug(t, one('broker/broker.ts', 'partitions.endLostLeaderships()', 'true'))
  t.equal(await planted.hungDuringCreation({ seed: 1 }), 1)
})

const CUT_OFF: application.Scene = {
  seed: 1,
  name: 'no data of other nodes reaches it',
  isCoordinator: false,
  seconds: 32
}

const applicationWithBug = (t: Test, changes: Plant['changes']) =>
  storiesWithBug<typeof application>(t, 'application-stories', changes)

test('a kafkajs producer leaves an isolated broker before its request times out', async t => {
  t.ok((await application.seenByApplication(CUT_OFF)).kafkajsProducerMs < 30_000)
})

test('if a broker does not notice its isolation, all its clients stay', async t => {
  const planted = await applicationWithBug(t, one('broker/health/health.ts', 'this.#judgeIsolation()', ''))
  const seen = await planted.seenByApplication(CUT_OFF)
  t.ok(Math.min(seen.producerMs, seen.kafkajsProducerMs, seen.kafkajsConsumerMs) >= 30_000, JSON.stringify(seen))
})

test('if forwarding gives up during an isolation, kafkajs loses a record', async t => {
  const planted = await applicationWithBug(
    t,
    one('broker/features/kafkajs/forwarding/writes.ts', "=== 'short'", '=== null')
  )
  // Only some seeds lead to the loss, and any change to the broker's timing changes which.
  for (let seed = 6; seed <= 20; seed++) {
    const scene: application.Scene = { ...CUT_OFF, seed, name: 'it reaches no other node', healSeconds: 18 }
    if ((await planted.seenByApplication(scene)).lost === 0) continue
    t.equal((await application.seenByApplication(scene)).lost, 0, `seed ${seed} loses nothing without the bug`)
    return
  }
  t.fail('no seed loses a record')
})
